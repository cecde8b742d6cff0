package credential_test

import (
	"strings"
	"testing"

	"github.com/oomfleet/oomfleet/internal/security/credential"
)

func TestNamesOfCredentials(t *testing.T) {
	const names = `HF_TOKEN HUGGING_FACE_HUB_TOKEN HF_TOKEN_2 HF_TOKEN_READ hf_token hfToken hub-token TOKEN
		GITHUB_TOKEN CI_JOB_TOKEN NEPTUNE_API_TOKEN
		AWS_SESSION_TOKEN AUTHTOKEN WANDB_API_KEY OPENAI_API_KEY_PROD APIKEY wandb.api_key
		KAGGLE_KEY AZURE_STORAGE_KEY S3_ACCESS_KEY SSH_PRIVATE_KEY SECRET SECRET_KEY_BASE AZURE_CLIENT_SECRET PASSWORD
		PGPASSWORD MLFLOW_TRACKING_PASSWORD DB_PASS MYSQL_PWD GPG_PASSPHRASE GITHUB_PAT SENTRY_DSN BASIC_AUTH SLURM_JWT
		SESSION_COOKIE GOOGLE_APPLICATION_CREDENTIALS AZURE_STORAGE_CONNECTION_STRING
		DBPASS SSHPASS AZURE_STORAGE_SAS BEARER`
	for name := range strings.FieldsSeq(names) {
		if !credential.IsName(name) || !credential.Is(name, "hunter2") {
			t.Errorf("%s is not taken for a credential", name)
		}
	}
}

func TestNamesOfSettings(t *testing.T) {
	const names = `MAX_NEW_TOKENS TOKENIZERS_PARALLELISM TOKENIZER MAX_TOKEN MAX_TOKEN_LENGTH TOKEN_LIMIT
		API_TOKEN_LIMIT
		TOKEN_DROPOUT PAD_TOKEN eos_token pad_token_id END_OF_TEXT_TOKEN EXPERTS_PER_TOKEN TIKTOKEN_CACHE_DIR
		VLLM_MAX_NUM_BATCHED_TOKENS NUM_KEY_VALUE_HEADS KEY_DIM KEY text_key CACHE_KEY KEYPOINTS MONKEY SECRETOME_DB
		PASS FORWARD_PASS NUM_PASSES BYPASS_CACHE PWD OLDPWD PATH PATCH_SIZE AUTHOR DTYPE PYTORCH_CUDA_ALLOC_CONF`
	for name := range strings.FieldsSeq(names) {
		if credential.IsName(name) || credential.Is(name, "64") {
			t.Errorf("%s is taken for a credential", name)
		}
	}
}

func TestValues(t *testing.T) {
	random := strings.Repeat("MadeUp0", 5)
	for _, c := range []struct {
		name, value string
		isSecret    bool
	}{
		{"HTTPS_PROXY", "http://user:hunter2@proxy.example:3128", true},
		{"HTTPS_PROXY", "http://proxy.example:3128", false},
		{"REPO", "ssh://git@host.example/model", false},
		{"ARGS", "--login hf_" + random, true},
		{"MODEL", "hf_bert_base", false},
		{"SERVER_KEY", random, true},
		{"text_key", "article_body", false},
		{"REVISION", strings.Repeat("0123456789", 4), false},
		{"residues", strings.Repeat("ACDEFGHIKL", 5), false},
		{"use_auth_token", "True", false},
		{"HF_HUB_DISABLE_IMPLICIT_TOKEN", "1", false},
		{"HF_TOKEN", "", false},
		{"HF_TOKEN_PATH", "keys/token", false},
		{"HF_TOKEN_PATH", "hf_" + random, true},
		{"GOOGLE_APPLICATION_CREDENTIALS", "/etc/Keys/job.json", false},
		{"S3_SECRET", "/" + random, true},
		{"SECRET_NAME", "prod-db", false},
		{"n_token", "512", false},
		{"pool_token", "cls", false},
		{"concept_token", "<cat-toy>", false},
		{"hf_token", "abc", true},
		{"GITHUB_TOKEN", "abc", true},
	} {
		if got := credential.Is(c.name, c.value); got != c.isSecret {
			t.Errorf("Is(%q, %q) = %v", c.name, c.value, got)
		}
	}
}

func TestCredentialsWithinAValue(t *testing.T) {
	random := strings.Repeat("MadeUp0", 5)
	for _, value := range []string{
		"postgresql://db/x?user=u&password=hunter2",
		"host=db password=hunter2",
		"Server=db;Pwd=hunter2",
		"https://store.example/x?sv=2020&sig=hunter2",
		"https://store.example/x?X-Amz-Signature=hunter2",
		"https://store.example/x?token=hunter2",
		"https://" + random + "@git.example/x",
		"https://user:hunt/er2@git.example/x",
		"user:hunter2@proxy.example:3128",
		"https://hooks.slack.com/services/T0/B0/" + random,
		"Authorization: Bearer " + random,
		"--lr 0.1 --password=hunter2",
		"--fp16 --api-key hunter2",
		`{"api_key": "hunter2"}`,
	} {
		if !credential.Is("OPTIONS", value) {
			t.Errorf("%s is taken for a setting", value)
		}
	}
	for _, value := range []string{
		"max_split_size_mb:128,expandable_segments:True",
		"https://store.example:8443/models/bert@main?design=2&max_tokens=64",
		"git@host.example:team/model.git",
		"registry.example/team/job:1.2@sha256:" + strings.Repeat("0a", 32),
		"--pad_token <pad> --max_new_tokens 64 --use_auth_token --hub_token_path keys/token",
		"--token $HF_TOKEN --api-key={key} --pat 5",
		`{"eos_token": "</s>", "key_dim": 64}`,
	} {
		if credential.Is("OPTIONS", value) {
			t.Errorf("%s is taken for a credential", value)
		}
	}
}

func TestTheFileOfACredentialHasItsName(t *testing.T) {
	for _, name := range []string{"HF_TOKEN_PATH", "DB_PASSWORD_FILE", "SSH_AUTH_SOCK"} {
		if !credential.IsName(name) {
			t.Errorf("%s is taken for a setting", name)
		}
	}
}

func TestHide(t *testing.T) {
	for text, want := range map[string]string{
		`env: {HF_TOKEN: hunter2, DTYPE: half}`:    `env: {HF_TOKEN: [secret], DTYPE: half}`,
		`--set axes.env=A=1 DB_PASSWORD=hunter2`:   `--set axes.env=A=1 DB_PASSWORD=[secret]`,
		`--set env.HF_TOKEN=hunter2`:               `--set env.HF_TOKEN=[secret]`,
		`{"API_KEY": "hunter2"}`:                   `{"API_KEY": "[secret]"}`,
		`PROXY=http://user:hunter2@proxy.example/`: `PROXY=[secret]`,
		`HF_TOKEN: [one, two]`:                     `HF_TOKEN: [secret]`,
		`MAX_NEW_TOKENS: 64`:                       `MAX_NEW_TOKENS: 64`,
	} {
		if got := credential.Hide(text); got != want {
			t.Errorf("%s becomes %s, want %s", text, got, want)
		}
	}
}

"""The public programs of the benchmark, and the commands that run them on the small inputs of inputs.py."""

from __future__ import annotations

from typing import NamedTuple

# Repositories on GitHub, and the commits that are run.
COMMITS = {
    "aws-deadline/deadline-cloud-samples": "925a28004339c34e5420fa3089af2c480437eec2",
    "dauparas/ProteinMPNN": "8907e6671bfbfc92303b5f79c4b5e6ce47cdef57",
    "Diego999/pyGAT": "3664f2dc90cbf971564c0bf186dc794f12446d0c",
    "eriklindernoren/PyTorch-GAN": "36d3c77e5ff20ebe0aeefd322326a134a279b93e",
    "facebookresearch/esm": "2b369911bb5b4b0dda914521b9475cad1656b2ac",
    "huggingface/diffusers": "58eb52c0803ea9af3abec60841c2a093bdf1f951",
    "huggingface/evaluate": "a7dd338386a4fae9a1767e05eb9ef9479513d9e8",
    "huggingface/peft": "5d602fdbff04c33c1c4de55cda9d4ae1d7cb7e40",
    "huggingface/sentence-transformers": "cad211983f36ce458e9b3360f3e11b29fc54cbd8",
    "huggingface/transformers": "d6a6c82680cba9c51decdacac6dd6315ea4a766a",
    "karpathy/makemore": "988aa59e4d8fefa526d06f3b453ad116258398d4",
    "karpathy/minGPT": "37baab71b9abea1b76ab957409a1cc2fbfba8a26",
    "karpathy/nanoGPT": "3adf61e154c3fe3fca428ad6bc3818b27a3b8291",
    "Lightning-AI/pytorch-lightning": "7f0c3436cd3f6ad3753125672024fc415cbcb414",
    "locuslab/TCN": "2f8c2b817050206397458dfd1f5a25ce8a32fe65",
    "milesial/Pytorch-UNet": "21d7850f2af30a9695bbeea75f3136aa538cfc4a",
    "naoto0804/pytorch-AdaIN": "47950d0e6656a95a80a4b105c4c0f58d38ef785c",
    "pytorch/examples": "77f55b912142e11fcfdf5b530231fb9c52f181e8",
    "pytorch/extension-cpp": "4a868425b219898c022dafc5e1a61477156ed0a6",
    "snwfdhmp/llm": "ad010794eddf9c13daca37fb669e619cce9fe1af",
    "yjn870/SRCNN-pytorch": "064dbaac09859f5fa1b35608ab90145e2d60828b",
    "yunjey/pytorch-tutorial": "0500d3df5a2a8080ccfccbc00aca0eacc21818db",
    "yunjey/stargan": "94dd002e93a2863d9b987a937b85925b80f7a19f",
}


class Program(NamedTuple):
    name: str
    repository: str
    # Where it runs: within the repository, or in {inputs}.
    folder: str
    # What follows `python`. The inputs are in the folder {inputs}, and the repository is {root}.
    arguments: str
    # A package of the repository that its README tells users to install.
    package: str = ""


WORDS = "main.py --accel --epochs 2 --data {inputs}/words"

PROGRAMS = [
    Program(
        "nanoGPT",
        "karpathy/nanoGPT",
        ".",
        "train.py config/train_shakespeare_char.py --max_iters=4 --eval_interval=2 --eval_iters=2 --compile=False",
    ),
    Program(
        "esm",
        "facebookresearch/esm",
        ".",
        "scripts/extract.py {inputs}/esm2_t6.pt examples/data/few_proteins.fasta out --include mean per_tok",
        package="esm",
    ),
    Program("words-transformer", "pytorch/examples", "word_language_model", WORDS + " --model Transformer"),
    Program("words-lstm", "pytorch/examples", "word_language_model", WORDS),
    Program(
        "ProteinMPNN",
        "dauparas/ProteinMPNN",
        ".",
        "protein_mpnn_run.py --pdb_path inputs/PDB_monomers/pdbs/6MRR.pdb --out_folder out --seed 37"
        " --path_to_model_weights {inputs}",
    ),
    Program("mnist", "pytorch/examples", "mnist", "main.py --epochs 1"),
    Program("dcgan", "pytorch/examples", "dcgan", "main.py --dataset fake --accel --dry-run --niter 2 --workers 0"),
    Program("vae", "pytorch/examples", "vae", "main.py --epochs 1"),
    Program("gan", "eriklindernoren/PyTorch-GAN", "implementations/gan", "gan.py --n_epochs 1"),
    Program("makemore", "karpathy/makemore", ".", "makemore.py --device cuda --max-steps 12 --num-workers 0"),
    Program("TCN", "locuslab/TCN", "TCN/adding_problem", "add_test.py --epochs 1 --batch_size 10000 --seq_len 20"),
    Program("minGPT", "karpathy/minGPT", ".", "projects/adder/adder.py --trainer.max_iters=3 --data.ndigit=1"),
    Program("siamese", "pytorch/examples", "siamese_network", "main.py --epochs 1 --batch-size 128"),
    Program("forward-forward", "pytorch/examples", "mnist_forward_forward", "main.py --epochs 3"),
    Program("wgan-gp", "eriklindernoren/PyTorch-GAN", "implementations/wgan_gp", "wgan_gp.py --n_epochs 1"),
    Program(
        "copy-memory",
        "locuslab/TCN",
        "TCN/copy_memory",
        "copymem_test.py --epochs 1 --batch_size 2000 --blank_len 50",
    ),
    Program("tutorial-vae", "yunjey/pytorch-tutorial", "tutorials/03-advanced/variational_autoencoder", "main.py"),
]

# These were added after the rule for made-up values was written. It was then corrected for SRCNN and StarGAN.
ADDED_LATER = [
    Program("UNet", "milesial/Pytorch-UNet", ".", "predict.py -m {inputs}/unet.pt -i {inputs}/images/0/0.png -o a.png"),
    Program(
        "SRCNN",
        "yjn870/SRCNN-pytorch",
        ".",
        "test.py --weights-file {inputs}/srcnn.pt --image-file data/zebra.bmp",
    ),
    Program(
        "AdaIN",
        "naoto0804/pytorch-AdaIN",
        ".",
        "test.py --content {inputs}/images/0/0.png --style_dir {inputs}/images/1"
        " --vgg {inputs}/vgg.pt --decoder {inputs}/decoder.pt",
    ),
    Program("pyGAT", "Diego999/pyGAT", ".", "train.py --epochs 3"),
    Program(
        "StarGAN",
        "yunjey/stargan",
        ".",
        "main.py --dataset RaFD --rafd_image_dir {inputs}/images --c_dim 2 --batch_size 4 --num_iters 10"
        " --sample_step 10 --model_save_step 10 --use_tensorboard false",
    ),
]

LIGHTNING_STEPS = (
    " --trainer.max_epochs 2 --trainer.limit_train_batches 3 --trainer.limit_val_batches 2"
    " --trainer.limit_test_batches 2 --trainer.limit_predict_batches 2"
)

# These use a framework, and the inputs of framework_inputs.py.
FRAMEWORKS = [
    Program(
        "trainer-mlm",
        "huggingface/transformers",
        "{inputs}",
        "{root}/examples/pytorch/language-modeling/run_mlm.py --model_name_or_path facebook/esm2_t6_8M_UR50D"
        " --train_file proteins/train.txt --validation_file proteins/valid.txt --line_by_line --max_seq_length 256"
        " --per_device_train_batch_size 8 --per_device_eval_batch_size 8 --do_train --do_eval --max_steps 4"
        " --eval_strategy steps --eval_steps 2 --save_steps 2 --load_best_model_at_end --fp16 --output_dir out",
    ),
    Program(
        "accelerate-glue",
        "huggingface/transformers",
        "{inputs}",
        "{root}/examples/pytorch/text-classification/run_glue_no_trainer.py"
        " --model_name_or_path sentence-transformers/all-MiniLM-L6-v2 --train_file sentences/train.csv"
        " --validation_file sentences/valid.csv --max_length 256 --per_device_train_batch_size 16"
        " --per_device_eval_batch_size 16 --max_train_steps 3 --seed 0",
    ),
    Program(
        "lightning-classifier",
        "Lightning-AI/pytorch-lightning",
        "examples/pytorch/basics",
        "backbone_image_classifier.py" + LIGHTNING_STEPS,
    ),
    Program(
        "diffusers-ema",
        "huggingface/diffusers",
        "examples/unconditional_image_generation",
        "train_unconditional.py --train_data_dir {inputs}/images --model_config_name_or_path {inputs}/unet"
        " --resolution 64 --train_batch_size 4 --eval_batch_size 2 --num_epochs 2 --save_images_epochs 1"
        " --ddpm_num_inference_steps 2 --use_ema --mixed_precision fp16 --output_dir out",
    ),
    Program(
        "peft-olora",
        "huggingface/peft",
        "examples/olora_finetuning",
        "olora_finetuning.py --base_model HuggingFaceTB/SmolLM2-135M-Instruct --data_path {inputs}/instructions"
        " --batch_size 8 --cutoff_len 256 --val_set_size 4 --eval_step 2 --save_step 2 --dtype bfloat16 --seed 0",
    ),
    Program(
        "esmfold",
        "aws-deadline/deadline-cloud-samples",
        "job_bundles/esmfold_predict/scripts",
        "fold.py {inputs}/proteins --index 1 --output-dir out --model-id {inputs}/esmfold",
    ),
    Program(
        "semantic-search",
        "huggingface/sentence-transformers",
        "examples/sentence_transformer/applications/semantic-search",
        "semantic_search.py",
        package="sentence_transformers",
    ),
    Program(
        "pipeline",
        "snwfdhmp/llm",
        ".",
        "pipeline_any.py --model distilbert/distilgpt2 --prompt 'The protein folds' --max-length 24",
    ),
]

# These were first run when the rule for frameworks was finished.
FRAMEWORKS_ADDED_LATER = [
    Program(
        "trainer-clm",
        "huggingface/transformers",
        "{inputs}",
        "{root}/examples/pytorch/language-modeling/run_clm.py --model_name_or_path distilbert/distilgpt2"
        " --train_file words/train.txt --validation_file words/valid.txt --block_size 128 --max_eval_samples 8"
        " --per_device_train_batch_size 4 --per_device_eval_batch_size 4 --do_train --do_eval --max_steps 3"
        " --output_dir out",
    ),
    Program(
        "accelerate-images",
        "huggingface/transformers",
        "{inputs}",
        "{root}/examples/pytorch/image-classification/run_image_classification_no_trainer.py"
        " --model_name_or_path microsoft/resnet-50 --ignore_mismatched_sizes --dataset_name images"
        " --image_column_name image --per_device_train_batch_size 4 --num_train_epochs 2 --output_dir out --seed 0",
    ),
    Program(
        "lightning-autoencoder",
        "Lightning-AI/pytorch-lightning",
        "examples/pytorch/basics",
        "autoencoder.py" + LIGHTNING_STEPS,
    ),
    Program(
        "fabric-classifier",
        "Lightning-AI/pytorch-lightning",
        "examples/fabric/image_classifier",
        "train_fabric.py --dry-run --save-model",
    ),
]

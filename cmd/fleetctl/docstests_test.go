package main

// namedTests names, for command lines in documents that no transcript runs, the
// test that runs the command: the longest start of the line counts. The words
// stand in the file of that test. A run on a GPU is none of a test's: of it, the
// matrix is checked, and docs/measured holds what came of it.
func namedTests() map[string][3]string {
	const fleet = "../internal/devfleet"
	makeHelp := [3]string{"../../internal/test/lint", "TestMakeHelp", `texts["Makefile"]`}
	return map[string][3]string{ // folder, test, words
		"make demo":                   {fleet, "TestDevSettlesTheSmallMatrix", `"dev", "--submit", smallMatrix`},
		"fleetctl dev --submit":       {fleet, "TestDevSettlesTheSmallMatrix", `"dev", "--submit", smallMatrix`},
		"make test":                   makeHelp,
		"make build":                  makeHelp,
		"fleetctl dev --agent gpu":    {"../../matrix", "TestExamplesHold", `"esmfold-gpu.yaml"`},
		"fleetctl slurm table":        {".", "TestSlurmTable", `"slurm", "table"`},
		"fleetctl quota recommend":    {"../internal/check/schedulertest", "TestSchedulers", "testSlurm"},
		"fleetctl matrix submit":      {fleet, "TestRollout", `"matrix", "submit", nightlyMatrix`},
		"fleetctl matrix list":        {fleet, "TestRollout", `"matrix", "list", "--open"`},
		"fleetctl matrix acknowledge": {fleet, "TestRollout", `"matrix", "acknowledge"`},
		"fleetctl config init":        {fleet, "TestInstallPage", "docs/install.md"},
		"fleetctl matrix example":     {fleet, "TestInstallPage", "docs/install.md"},
		"fleetctl agents list":        {fleet, "TestCommands", `"agents", "list"`},
		"fleetctl plan":               {".", "TestPlan", `"plan"`},
		"fleetctl cluster status":     {fleet, "TestClusterCommands", `"cluster", "status"`},
		"fleetctl token new":          {".", "TestTokenIsShownOnce", `"token", "new", "--role"`},
		"fleetctl program":            {".", "TestAModelOfSmallBatchesPredictsALargeOne", `"program", "build"`},
		"fleetctl run":                {".", "TestRunUnderACap", `"run", "--cap"`},
		"fleetctl measure":            {".", "TestMeasure", `"measure"`},

		"fleetctl dev --agent virtual":  {fleet, "TestSweepOnAVirtualRTX5090", `"dev", "--agent", "virtual"`},
		"go test ./coordinator/predict": {"../../coordinator/predict", "TestCapCoversRealCellsLeftOut", "func "},
		"go test ./coordinator/internal/test/toyfleet -v -run LargestRandomInput": {
			"../../coordinator/internal/test/toyfleet", "TestTrustedCapsHoldTheLargestRandomInput", "func ",
		},
		"go test -tags long ./coordinator/internal/test/zoo -v -run '^TestZoo$'": {
			"../../coordinator/internal/test/zoo", "TestZoo", "func ",
		},
		"go test -tags long ./coordinator/internal/test/zoo -v -run '^TestLeapingWorkspaces$'": {
			"../../coordinator/internal/test/zoo", "TestLeapingWorkspaces", "func ",
		},
		"go test ./coordinator/internal/formulas/envelope": {
			"../../coordinator/internal/formulas/envelope", "TestCapCoversEverySizeOfESMFold", "func ",
		},
		"fleetctl internal virtual": { // the same virtual GPU; no test runs this command
			fleet, "TestSweepOnAVirtualRTX5090", `"dev", "--agent", "virtual"`,
		},
		"go test -tags long ./coordinator/tools/foldplan": {
			"../../coordinator/tools/foldplan", "TestFolderFoldsAndResumes", "func ",
		},
		"go test -tags long,nightly -run Attention": {
			"../../internal/bundled/virtualgpu", "TestAttentionWorkspacesAreThoseThatCuDNNPlans", "func ",
		},
		"curl -sS":             {".", "TestTour", "checkNeedScript"},
		"make bench-questions": makeHelp,
		"make bench-fleet":     makeHelp,
		"make bench-formulas":  makeHelp,
		"make card-margins":    makeHelp,
		"make bench-programs":  makeHelp,
	}
}

-- Reads the jobs of workflow tools. A key asks for the cap of one task, so a job gets a share only if it runs that one
-- task, in a way that the script shows. Whatever starts other tasks' commands keeps its whole GPU.
local import = ...
local common = import("common")
local expand = import("expand")
local set_of, show, skip = common.set_of, expand.show, common.skip
local workflows = {}

-- These programs run the tasks of a workflow, each with a command and an environment of its own.
local ENGINES = set_of("cromwell cwltool miniwdl nextflow snakemake toil-cwl-runner toil-wdl-runner")

local BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
local KEEPS_PATH = "--conda-not-block-search-path-envvars"
local ARRAY = "%s submits an array as one job that starts the commands of other tasks, which the plugin cannot see: %s"

local function decode_base64(text)
	local bytes = {}
	local value = 0
	local bits = 0
	for digit in text:gmatch("[%w+/]") do
		value = value * 64 + BASE64:find(digit, 1, true) - 1
		bits = bits + 6
		if bits >= 8 then
			bits = bits - 8
			bytes[#bytes + 1] = string.char(math.floor(value / 2 ^ bits))
			value = value % 2 ^ bits
		end
	end
	return table.concat(bytes)
end

-- Reads the rest of a command, and returns the values of each long option.
local function read_options(command)
	local options = {}
	local values = {}
	while command:peek() do
		local word = command:take()
		local option, attached = word:match("^(%-%-[^=]+)=?(.*)")
		if option then
			values = options[option] or {}
			options[option] = values
			values[#values + 1] = common.given(attached, "")
		else
			values[#values + 1] = word
		end
	end
	return options
end

-- Snakemake loads a rule's software itself, where the plugin cannot put the cap back.
local function check_deployment(options)
	for _, method in ipairs(options["--deployment-method"] or {}) do
		if method == "conda" and not options[KEEPS_PATH] then
			skip("Snakemake removes PYTHONPATH, which loads the cap, for a conda environment: give it %s", KEEPS_PATH)
		end
	end
	for _, method in ipairs(options["--deployment-method"] or {}) do
		if method ~= "conda" and method ~= "apptainer" then
			skip("Snakemake's deployment method %s may hide the code that sets the cap: leave it out, "
				.. "and load modules before you start Snakemake", show(method))
		end
	end
end

-- Returns the command with which Snakemake would start a container, if it has options for one.
local function container_command(options)
	local values = options["--apptainer-args"]
	if not values then
		return nil
	end
	local encoded = #values == 1 and values[1]:match("^base64//([%w+/]*)=*$")
	if not encoded then
		skip("the plugin cannot read Snakemake's --apptainer-args: upgrade Snakemake, or leave them out")
	end
	return "apptainer exec " .. decode_base64(encoded) .. " image.sif"
end

-- Reports whether the word that a command of oomfleet_command.lua has just read starts an engine. Its name may also be
-- that of an environment, as in "conda run -n snakemake python a.py".
function workflows.starts_engine(name, command, is_program)
	local has_arguments = common.match_any(command:peek() or "", { "^%-", "^run$" })
	local follows_run = command.words[command.at - 2] == "run"
	return ENGINES[name] and (is_program or has_arguments or follows_run)
end

-- Reads the rest of a command that starts an engine, and refuses it unless that is Snakemake as its executors start it
-- for one job. That is noted in script.snakemake, with the fields has_steps and container.
function workflows.read_engine(name, command)
	local script = command.script
	local options = read_options(command)
	command.is_main = true
	local function has(option, value)
		return name == "snakemake" and options[option] ~= nil and options[option][1] == value
	end
	local has_steps = has("--executor", "slurm-jobstep")
	if not has_steps and not has("--mode", "remote") then
		skip("%s starts the commands of other tasks, which the plugin cannot see: "
			.. "have it submit each task as a job that asks for its own cap", name)
	end
	if options["--local-groupid"] then
		skip("a share is for one process, and Snakemake runs a group's jobs side by side: "
			.. "take the rule out of its group")
	end
	if script.tasks > 1 then
		skip("a share is for one process, and Snakemake's job has several tasks: ask for CPUs with threads")
	end
	check_deployment(options)
	script.snakemake = { has_steps = has_steps, container = container_command(options) }
end

local function is_array(job)
	local has_line = common.match_any(job.script, { "\n#SBATCH%s[^\n]-%-%-array", "\n#SBATCH%s+%-a" })
	return common.given(job.array_inx, "") ~= nil or has_line ~= nil
end

-- Refuses the array of a workflow tool. Its script and its key are not those of the tasks that it starts.
function workflows.check_array(job, code)
	if code:find("--slurm-jobstep-array-execs", 1, true) or (is_array(job) and code:find("%-m%s+snakemake%s")) then
		skip(ARRAY, "Snakemake", "take the rule out of --slurm-array-jobs")
	end
	if is_array(job) and common.match_any(code, { "%f[%w_]nxf_", "%f[%w_]NXF_ENTRY" }) then
		skip(ARRAY, "Nextflow", "take the directive array out of the process")
	end
end

-- Refuses the resources that Snakemake repeats to srun, where they would need a whole GPU.
function workflows.check_steps(job, script)
	if not (script.snakemake and script.snakemake.has_steps) then
		return
	end
	if (job.tres_per_job or ""):find("gpu", 1, true) then
		skip("Snakemake would ask srun for a whole GPU: give the rule gres=\"gpu:1\" instead of gpu=1")
	end
	if (job.cpus_per_tres or ""):find("gpu", 1, true) then
		skip("Snakemake would give srun --cpus-per-gpu, which needs a whole GPU: use threads instead of cpus_per_gpu")
	end
end

return workflows

-- Reads a batch script, and refuses the job unless its cap will reach one process. It runs nothing, and cannot see into
-- the files that the script calls.
local import = ...
local common = import("common")
local commands = import("command")
local edit = import("edit")
local expand = import("expand")
local path = import("path")
local processes = import("processes")
local shell = import("shell")
local variables = import("variables")
local workflows = import("workflows")
local skip = common.skip
local batch_script = {}

-- slurmctld holds its locks while the script is read. Few have a tenth of this.
local MAX_BYTES = 65536

-- outer is the command that the statements are handed to, if any.
local function read_statements(statements, script, outer)
	for _, statement in ipairs(statements) do
		for _, command in ipairs(statement.commands) do
			commands.read(command, script, outer and outer.is_in_container)
			if outer or not statement.is_marked then
				script.inline_path = script.inline_path or command.changed_path
			end
			for _, inner in ipairs(command.scripts) do
				read_statements(inner, script, command)
			end
		end
		read_statements(statement.body or {}, script, outer)
	end
end

-- Checks a text. One that the plugin will edit has the marks of oomfleet_edit.lua.
local function read_shell_text(text, script, env)
	local from_slurm = { SLURM_NNODES = "1", SLURM_JOB_NUM_NODES = "1" }
	for _, name in ipairs({ "SLURM_NTASKS", "SLURM_NPROCS", "SLURM_NTASKS_PER_NODE" }) do
		from_slurm[name] = string.format("%d", script.tasks)
	end
	local expanded, reads = expand.statements(shell.parse(text), env, from_slurm)
	script.reads = reads
	read_statements(expanded, script)
	processes.check(expanded)
	path.check_loaders(expanded)
end

-- Reads the first line, and returns whether it names a shell. The only other language that the plugin takes is Python.
local function read_interpreter(text, script, env)
	local line = text:match("^#!([^\n]*)") or "sh"
	read_shell_text(line, script, env)
	for word in line:gmatch("%S+") do
		if expand.is_shell(word) or expand.is_python(word) then
			return expand.is_shell(word)
		end
	end
	skip("the plugin reads scripts for sh, bash and Python, and not for %s: start it from bash", expand.show(line))
end

-- Refuses a text that the plugin does not edit, if it names PYTHONPATH.
local function check_has_no_path(text, description)
	if path.is_named_in(text) then
		path.refuse_mention(description)
	end
end

local function check_containers(script)
	if script.has_clean_container and script.has_inheriting_container then
		skip("only some of the containers have --cleanenv or --containall: give it to all of them, or to none")
	end
	if script.has_container and script.inline_path then
		skip("a container would not get your %s: export it on a line of its own", script.inline_path)
	end
end

-- Checks the script of a job with a number of tasks, for a table with allocator settings. Returns
--   code                 the script without its lines of comment
--   is_shell             whether it is a shell script
--   survey               what oomfleet_edit.lua has found in a shell script
--   has_steps            whether it has srun, or calls another script that may
--   has_container, has_clean_container
--   inline_path          the variable, if any, with which it changes PYTHONPATH where the plugin cannot follow
--   assigned             the set of the variables that it sets
--   snakemake            what oomfleet_workflows.lua has found in a job of Snakemake's
function batch_script.read(job, tasks, plan)
	local text = job.script
	local env = job.environment
	if #text > MAX_BYTES then
		skip("the plugin reads scripts of up to %d bytes: move this one's data to a file", MAX_BYTES)
	end
	local script = { tasks = tasks, settings = plan.settings, swept = plan.swept, assigned = {} }
	script.code = text:gsub("\n[ \t]*#[^\n]*", "")
	workflows.check_array(job, script.code)
	script.is_shell = read_interpreter(text, script, env)
	if script.is_shell then
		script.survey = edit.survey(text)
		read_shell_text(edit.mark(script.survey), script, env)
		if script.survey.forbidden then
			path.refuse_mention(script.survey.forbidden)
		end
	else
		check_has_no_path(script.code, "a Python script")
		local program = common.match_any(script.code, { "%f[%w]srun%f[%W]", "apptainer", "singularity", "docker" })
		if program then
			skip("the plugin cannot tell how a Python script starts %s: start that from bash", program)
		end
	end
	if script.runs_arguments then -- as with exec "$@"
		local arguments = table.concat(job.argv or {}, " ") -- Slurm has the script's name at position 0
		read_shell_text(arguments, script, env)
		check_has_no_path(arguments, "the script's arguments")
	end
	if script.snakemake and script.snakemake.container then
		read_shell_text(script.snakemake.container, script, env)
	end
	variables.check_python_code(script.code)
	if script.calls_script and tasks > 1 then
		skip("a share is for one process, and the job has several tasks: ask for CPUs with --cpus-per-task")
	end
	script.has_steps = script.has_steps or script.calls_script
	script.has_container = script.has_clean_container or script.has_inheriting_container
	check_containers(script)
	return script
end

-- Refuses a script that counts its GPUs. kept holds the variables of Slurm's that it will still have.
function batch_script.check_counts_no_gpus(script, kept)
	for variable in script.code:gmatch("%f[%u_]SLURM_[%u_]*") do
		if variable:find("GPUS") and not kept[variable] then
			skip("the script uses %s, which a job with shards may not have: leave it out", variable)
		end
	end
end

return batch_script

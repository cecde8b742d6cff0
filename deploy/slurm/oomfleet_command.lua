-- Reads one command of a script from left to right, through each program that starts the next, as in
-- "time srun apptainer exec a.sif python a.py". It refuses the job for anything on the way that may lose the cap.
local import = ...
local common = import("common")
local expand = import("expand")
local harmless = import("harmless")
local variables = import("variables")
local workflows = import("workflows")
local set_of, show, skip = common.set_of, expand.show, common.skip
local commands = {}

-- These take no GPU memory, and run none of their arguments.
local PASSIVE = set_of([=[
	: [ [[ . alias awk basename case cat cd chmod cp curl cut date dcgmi df diff dirname du echo eval exit false for
	free gpustat grep gunzip gzip hash head hostname iostat kill ln ls md5sum mkdir ml module mv nvidia-smi nvitop pip
	printf ps pwd read readlink realpath return rm rsync sbatch scontrol sed select set sha256sum sleep sort source
	squeue stat tail tar tee tensorboard test top touch trap true type unzip vmstat wait watch wc wget which zip
]=])
-- After these and their options comes a program, or nothing.
local WRAPPERS = set_of([[
	command declare export local nice nohup numactl readonly setsid stdbuf taskset time timeout typeset
]])
-- These start a program without the job's variables, or without the folder that they name.
local OTHER_CONTAINERS = set_of("ch-run docker docker-compose enroot nerdctl podman podman-hpc sarus shifter udocker")
local OTHER_ENVIRONMENTS = set_of("runuser su tox")

-- The options with which each launcher is told how many processes to start.
local MPI_COUNTS = set_of("-n -np --n --np -c -N -ppn -npernode --npernode")
local TORCH_COUNTS = set_of("--nproc_per_node --nproc-per-node --nproc")
local ACCELERATE_COUNTS = set_of("--num_processes --num-processes")
local COUNT_OPTIONS = {
	mpirun = MPI_COUNTS, mpiexec = MPI_COUNTS, horovodrun = set_of("-np --num-proc"),
	torchrun = TORCH_COUNTS, ["torch.distributed.run"] = TORCH_COUNTS, ["torch.distributed.launch"] = TORCH_COUNTS,
	accelerate = ACCELERATE_COUNTS, ["accelerate.commands.launch"] = ACCELERATE_COUNTS,
	deepspeed = set_of("--num_gpus --num_accelerators"),
	xargs = set_of("-P --max-procs"), parallel = set_of("-j -P --jobs --max-procs"),
}
local SRUN_COUNTS = set_of("ntasks ntasks-per-node tasks-per-node")
-- Without a count, these start one process for each of the job's tasks.
local STARTS_ALL_TASKS = set_of("srun mpirun mpiexec")
-- These start any program, and the other launchers start Python.
local STARTS_ANY_PROGRAM = set_of("xargs parallel")

local IMAGE_PATTERNS = { "%.sif%f[%W]", "%.simg%f[%W]" }
local HIDDEN_STARTS = { "%f[%w]srun%s", "apptainer%s+exec%s", "singularity%s+exec%s" }

local Reading = {}
Reading.__index = Reading

function Reading:peek()
	return self.words[self.at]
end

function Reading:take()
	self.at = self.at + 1
	return self.words[self.at - 1]
end

-- Reports whether any word that is still to come passes a test. Each test sees a word at most once.
function Reading:has_later(test)
	if not self.last_passing[test] then
		local at = #self.words
		while at >= self.at and not test(self.words[at]) do
			at = at - 1
		end
		self.last_passing[test] = at
	end
	return self.last_passing[test] >= self.at
end

local function refuse_option(program, spelling)
	local needs_gpu = program == "srun" and common.match_any(spelling, { "^%-G", "gpu", "gres", "tres" })
	if needs_gpu then
		skip("srun %s would need a whole GPU: leave it out, since steps inherit the job's share", show(spelling))
	end
	skip("%s %s is not among the options that are known to keep the cap: leave it out", program, show(spelling))
end

-- Reads a word like --name=value, or like -abc with several options, and adds them to found.
function Reading:read_option(program, allowed, found)
	local word = self:take()
	local spelling, attached = word:match("^(%-%-[^=]*)=?(.*)")
	local has_attached = spelling and spelling ~= word
	local at = 2
	while not spelling do
		local option = allowed["-" .. word:sub(at, at)]
		if option and not option.may_have_value and #word > at then
			found[#found + 1] = { name = option.name }
			at = at + 1
		else
			word = "-" .. word:sub(at)
			spelling = expand.has_unknown(word:sub(1, 2)) and word or word:sub(1, 2)
			attached = word:sub(3):gsub("^=", "")
			has_attached = #word > 2
		end
	end
	local option = allowed[spelling] or refuse_option(program, spelling)
	local value = has_attached and attached or option.needs_value and self:take()
	found[#found + 1] = { name = option.name, value = value or "" }
end

-- Reads a program's options, which must all be allowed, and returns their names and values.
function Reading:read_options(program, allowed)
	local found = {}
	while (self:peek() or ""):find("^%-.") do
		if self:peek() == "--" then
			self:take()
			break
		end
		self:read_option(program, allowed, found)
	end
	return found
end

-- Refuses an unknown that stands where more options could.
function Reading:check_options_end(program)
	local word = self:peek() or ""
	local is_path = expand.known_part(word):find("[/.]")
	if word:find("^\1") and not is_path and not expand.is_python(word) then
		skip("the plugin cannot tell which options %s gets from %s: write them out in the script", program, show(word))
	end
end

function Reading:note_count(launcher, count)
	if count ~= "1" then
		self.several = string.format("%s starts %s: make that 1", launcher, show(count))
	end
end

function Reading:note_default_count(launcher)
	if STARTS_ALL_TASKS[launcher] and self.script.tasks > 1 then
		self.several = launcher .. " starts one for each of the job's several tasks: ask for CPUs with --cpus-per-task"
	elseif launcher == "parallel" then
		self.several = "parallel starts several: give it -j 1"
	end
end

-- Hydra's launcher is chosen among a program's own arguments. Only the basic one is sure to run one job at a time.
function Reading:read_hydra_overrides()
	local launcher, count
	for _, word in ipairs(self.words) do
		launcher = word:match("^%+*hydra/launcher=(.*)") or launcher
		count = word:match("^%+*hydra%.launcher%.n_jobs=(.*)") or count
	end
	if count then
		self:note_count("hydra.launcher.n_jobs", count)
	elseif launcher and launcher ~= "basic" then
		self.several = string.format("Hydra's launcher %s starts several: use hydra/launcher=basic", show(launcher))
	end
end

function Reading:read_srun()
	local has_count = false
	for _, option in ipairs(self:read_options("srun", harmless.SRUN)) do
		if option.name == "export" then
			variables.check_list("srun --export", variables.check_export("srun --export", option.value), self.script)
		elseif option.name == "jobid" and not show(option.value):find("^%$SLURM_JOB_?ID$") then
			refuse_option("srun", "--jobid")
		elseif SRUN_COUNTS[option.name] then
			has_count = true
			self:note_count("srun", option.value)
		end
	end
	if not has_count then
		self:note_default_count("srun")
	end
	self:check_options_end("srun")
	self.script.has_steps = true
	self.is_main = true
end

-- Looks ahead for a launcher's count, as far as the program that it starts or its own name.
function Reading:read_launcher(launcher)
	local has_count = false
	for i = self.at, #self.words do
		local word = self.words[i]
		if expand.is_python(word) or word:find("%.py$") or expand.base_name(word) == launcher then
			break
		end
		local spelling, count = word:match("^(%-%-[^=]+)=(.*)")
		if not spelling and not COUNT_OPTIONS[launcher][word] then
			spelling, count = word:match("^(%-%a)([%d\1].*)")
		end
		if COUNT_OPTIONS[launcher][spelling or word] then
			has_count = true
			self:note_count(launcher, count or self.words[i + 1] or "")
		end
	end
	if not has_count then
		self:note_default_count(launcher)
	end
	self.is_main = self.is_main or not STARTS_ANY_PROGRAM[launcher]
end

function Reading:note_container(is_clean)
	self.script.has_clean_container = self.script.has_clean_container or is_clean
	self.script.has_inheriting_container = self.script.has_inheriting_container or not is_clean
	self.is_in_container = true
	self.is_main = true
end

-- Reports whether the next word is an image, although its name is unknown. It is one word, and no other follows.
function Reading:sees_quoted_image()
	local following = self.words[self.at + 1] or ""
	local may_be_image = common.match_any(following, IMAGE_PATTERNS) or following:find("^[\1-]")
	return self.is_quoted[self.at] and (not may_be_image or expand.is_python(following))
end

function Reading:read_container(program)
	self:read_options(program, harmless.CONTAINER_PROGRAM)
	local action = self:take()
	if not action or harmless.CONTAINER_OTHER_COMMANDS[action] then
		self.at = #self.words + 1
		return
	elseif not harmless.CONTAINER_STARTS[action] then
		skip("%s %s is not known to work with the cap: do that in a job of its own", program, show(action))
	end
	local is_clean = false
	for _, option in ipairs(self:read_options(program, harmless.CONTAINER)) do
		is_clean = is_clean or option.name == "cleanenv" or option.name == "containall"
		if option.name == "env" then
			variables.check_list("--env", common.split(option.value, ","), self.script)
		end
	end
	if not self:sees_quoted_image() then
		self:check_options_end(program)
	end
	local image = self:take() or ""
	if image:find("^instance://") then
		skip("the cap does not reach into %s, which is running already: name the image", show(image))
	end
	self:note_container(is_clean)
end

-- Reads the interpreter's options. The other words are its program's, unless that is a launcher.
function Reading:read_python()
	self.is_main = true
	while (self:peek() or ""):find("^%-%a") do
		local flags, letter, attached = self:take():match("^%-([^cmWX]*)(.?)(.*)")
		if flags:find("[IES]") then
			skip("python -%s does not load the code that sets the cap: leave that option out", flags:match("[IES]"))
		end
		local argument = letter ~= "" and attached == "" and self:take() or attached
		if letter == "m" and COUNT_OPTIONS[argument] then
			self:read_launcher(argument)
		elseif letter == "m" and workflows.starts_engine(argument, self, true) then
			workflows.read_engine(argument, self)
		end
		if letter == "m" or letter == "c" then
			break
		end
	end
	if (self:peek() or ""):find("run_docker%.py$") then -- AlphaFold's
		skip("the cap does not reach into docker: use Apptainer or Singularity")
	end
	self.at = #self.words + 1
end

local function refuse_clearing(program)
	skip("%s drops the variables that carry the cap: start Python without it", program)
end

function Reading:read_env()
	while (self:peek() or ""):find("^%-") do
		local word = self:take()
		local removed = common.match_any(word, { "^%-u(.*)", "^%-%-unset=?(.*)" })
		if removed then
			variables.check_removal(removed ~= "" and removed or self:take() or "", self.script)
		elseif common.match_any(word, { "^%-$", "^%-v?i", "^%-%-ignore%-env" }) then
			refuse_clearing("env " .. word)
		elseif word == "-C" or word == "--chdir" then
			self:take()
		end
	end
end

function Reading:read_assignment(name, value)
	variables.check_assignment(name, value, self.script)
	self.script.assigned[name] = true
	if name == "PET_NPROC_PER_NODE" then -- torchrun's --nproc_per_node
		self:note_count(name, value)
	end
	-- Containers get APPTAINERENV_PYTHONPATH, which the plugin must make from the other two.
	if (name == "PYTHONPATH" or name == "SINGULARITYENV_PYTHONPATH") and not self.is_in_container then
		self.changed_path = name
	end
end

-- Returns the name of the program that a word may stand for. For an unknown, that is guessed from its name.
local function name_program(word)
	local name = expand.base_name(word)
	if expand.is_python(word) then
		return "python"
	elseif expand.has_unknown(name) then
		return common.match_any(show(name):lower(), { "apptainer", "singularity", "docker", "podman", "srun" }) or ""
	end
	return name
end

local function is_container_action(word)
	return harmless.CONTAINER_STARTS[word] or word == "instance" or word == "build" or word == "start"
end

local function mentions_python(word)
	return word:lower():find("python") ~= nil
end

-- Refuses a program that starts the next one without the cap.
function Reading:check_keeps_variables(name, is_program)
	local is_other_user = name == "sudo" and common.match_any(self:peek() or "", { "^%-[iu]" })
	if OTHER_CONTAINERS[name] and (is_program or self:has_later(is_container_action)) then
		skip("the cap does not reach into %s: use Apptainer or Singularity", name)
	elseif is_program and (OTHER_ENVIRONMENTS[name] or is_other_user) then
		refuse_clearing(name)
	elseif (name == "sudo" or name == "ssh") and self:has_later(mentions_python) then
		refuse_clearing(name)
	elseif name == "exec" and self:peek() == "-c" then
		refuse_clearing("exec -c")
	end
end

-- Looks at a word that names no program which the plugin knows.
function Reading:read_other_word(word, is_program)
	local is_image = common.match_any(word, IMAGE_PATTERNS)
	local is_wrapper = common.match_any(word, { "apptainer", "singularity" }) and is_container_action(self:peek())
	local is_unknown_program = is_program and word:find("^\1") and expand.known_part(word) == ""
	local is_value = common.match_any(self.words[self.at - 2] or "", { "^%-", "^timeout$" })
	if is_unknown_program and show(word):find("^%${?[@*1]") then
		self.script.runs_arguments = true
	elseif is_unknown_program and not is_value and self:has_later(expand.is_python) then
		skip("the plugin cannot tell how %s starts Python: write it out in the script", show(word))
	elseif is_image and is_program then
		self:note_container(false) -- an image can be run as a program
	elseif (is_image or is_wrapper or common.match_any(word, HIDDEN_STARTS)) and not self.is_in_container then
		skip("the plugin cannot tell how %s is started: call apptainer or srun directly", show(word))
	end
	self.script.calls_script = self.script.calls_script or word:find("%.sh$") ~= nil
	self.is_work = self.is_work or is_program
end

-- Reads a word, and those that belong to it. is_program says that a program's name is expected. Returns whether one is
-- expected next.
function Reading:read_word(is_program)
	local is_script = self.is_script[self.at]
	local word = self:take()
	local name = name_program(word)
	local variable, value = expand.read_assignment(word)
	if is_script then
		self.at = #self.words + 1
	elseif variable then
		self:read_assignment(variable, value)
		return is_program
	elseif is_program and (PASSIVE[name] or (name == "command" and self:peek() == "-v")) then
		self.at = #self.words + 1
		self.is_passive = true
	elseif is_program and (name == "unset" or (name == "export" and self:peek() == "-n")) then
		while self:peek() do
			variables.check_removal(self:take(), self.script)
		end
	elseif word:find("^[%d{-]") or WRAPPERS[name] then
		return is_program
	else
		self:check_keeps_variables(name, is_program)
		return self:read_program(word, name, is_program)
	end
end

function Reading:read_program(word, name, is_program)
	local is_container = name == "apptainer" or name == "singularity"
	if name == "python" then
		self:read_python()
	elseif workflows.starts_engine(name, self, is_program) then
		workflows.read_engine(name, self)
	elseif name == "srun" then
		self:read_srun()
	elseif name == "env" then
		self:read_env()
	elseif is_container and (is_program or self:has_later(is_container_action)) then
		self:read_container(name)
	elseif COUNT_OPTIONS[name] and (is_program or not STARTS_ANY_PROGRAM[name]) then
		self:read_launcher(name)
	elseif name ~= "exec" then
		self:read_other_word(word, is_program)
		return false
	end
	return true
end

-- Reads a command of oomfleet_expand.lua, and notes in script what it finds. It sets these fields of the command:
--   is_main          it starts Python, a container or a step
--   is_work          it starts any program that may use the GPU
--   is_in_container  the scripts that it is handed run in a container
--   changed_path     the variable, if any, with which it changes the node's PYTHONPATH
function commands.read(command, script, is_in_container)
	command.script = script
	command.is_in_container = is_in_container
	command.at = 1
	command.last_passing = {}
	setmetatable(command, Reading)
	local is_program = true
	while command:peek() do
		is_program = command:read_word(is_program)
	end
	command:read_hydra_overrides()
	command.is_main = command.is_main and not command.is_passive
	command.is_work = command.is_main or command.is_work
	if command.several and not command.is_passive then
		skip("a share is for one process, and %s", command.several)
	end
end

return commands

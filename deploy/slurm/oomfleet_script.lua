-- Reads a batch script for whatever would keep the cap from its Python, or start several
-- processes on one share. It runs nothing, and cannot see into files that the script calls.
local common = ...
local skip = common.skip
local script = {}

local PYTHON = "[Pp][Yy][Tt][Hh][Oo][Nn]"
local SRUN = "%f[%w]srun%f[%W]"
local SHELLS = { sh = true, bash = true, dash = true, ksh = true, zsh = true }

-- Programs that start another without the job's variables or the hook's folder.
local OTHER_RUNTIMES = {
	"%f[%w](enroot)%s+start", "%f[%w](sarus)%s+run", "%f[%w](shifter)%s", "%f[%w](ch%-run)%s",
	"(docker)[%s-]compose", "run_(docker)%.py",
}
-- These take options before their command, and are often named by a variable.
for _, name in ipairs({ "docker", "podman", "nerdctl" }) do
	for _, command in ipairs({ "run", "exec", "start" }) do
		OTHER_RUNTIMES[#OTHER_RUNTIMES + 1] = "(" .. name .. ")[%w_-]*[}\"]*%f[%s][^\n;&|]-%s" .. command .. "%s"
	end
end

-- Programs that scripts run beside their job, and that take no GPU memory.
local HELPERS = {}
for name in ([[nvidia-smi dcgmi gpustat nvitop top vmstat iostat watch sleep tail tee echo printf cat cp mv rm rsync
	tar unzip gzip wget curl tensorboard done]]):gmatch("%S+") do
	HELPERS[name] = true
end

-- Options under which a container inherits no variables.
local CLEAN_OPTIONS = { "%-%-cleanenv", "%-%-containall", "%-%-compat", "%-%-oci", "%s%-%a?%a?[eC]%a?%a?%s" }

-- Returns the first text that one of the patterns matches.
local function match_any(text, patterns)
	for _, pattern in ipairs(patterns) do
		local found = text:match(pattern)
		if found then
			return found
		end
	end
end

local function strip_comment(line)
	local quote
	for at, letter in line:gmatch("()([\"'#])") do
		if letter == quote then
			quote = nil
		elseif not quote and letter ~= "#" then
			quote = letter
		elseif not quote and (at == 1 or line:find("^%s", at - 1)) then
			return line:sub(1, at - 1)
		end
	end
	return line
end

-- Returns the shell word that starts at a position, without the parts in single quotes, and the position after it.
local function read_word(line, at)
	local letters, quote, depth = {}, nil, 0
	while at <= #line do
		local letter = line:sub(at, at)
		if letter == quote then
			quote = nil
		elseif not quote and letter:find("[\"'`]") then
			quote = letter
		elseif not quote and depth == 0 and letter:find("[%s;&|)]") then
			break
		elseif quote ~= "'" then
			depth = depth + (letter == "(" and 1 or 0) - (letter == ")" and 1 or 0)
			letters[#letters + 1] = letter
		end
		at = at + 1
	end
	return table.concat(letters), at
end

local function starts_container(line)
	local is_named = match_any(line:lower(), { "apptainer", "singularity" })
	return is_named and match_any(line, { "%sexec%s", "%srun%s", "%sshell%s", "%sinstance%s" }) or line:find("%.sif%s")
end

-- Returns the part of a line that is not arguments of a Python program.
local function before_python(line)
	local at = line:find("%f[%w]python[%d.]*%s")
	if at and not line:find(SRUN, at) then
		return line:sub(1, at - 1)
	end
	return line
end

-- Returns what the other functions need to know of a script's text.
function script.read(text)
	local found = { text = text, lines = {} }
	local options = {}
	for raw in text:gsub("\r", ""):gsub("\n[ \t]*#[^\n]*", ""):gsub("\\\n", " "):gmatch("[^\n]+") do
		local line = " " .. strip_comment(raw) .. " "
		found.lines[#found.lines + 1] = line
		options[#options + 1] = before_python(line)
		if starts_container(line) then
			found.has_container = true
			found.container_inherits = found.container_inherits or not match_any(before_python(line), CLEAN_OPTIONS)
		end
		local is_sourced = match_any(line, { "%ssource%s", "%s%.%s" })
		found.calls_script = found.calls_script or (line:find("%.sh[%s\"';]") and not is_sourced)
	end
	found.commands = table.concat(found.lines, "\n")
	found.options = table.concat(options, "\n")
	found.has_steps = found.commands:find(SRUN) ~= nil
	found.is_shell = SHELLS[text:match("^[^\n]*"):match("[/ ](%a*sh)%f[%W]") or ""]
	return found
end

-- Reports whether a value for PYTHONPATH has the present one among its folders, whole.
local function keeps_python_path(value)
	value = value:gsub("\\%$", "$"):gsub("%$%b{}", function(expansion)
		return expansion:match("^%${[%u_]*PYTHONPATH:?%+(.*)}$")
	end)
	local function mark(name)
		return (name == "PYTHONPATH" or name:find("^%u+ENV_PYTHONPATH$")) and "\1" or nil
	end
	value = value:gsub("%${([%w_]+):?[=?-][^}]*}", mark):gsub("%${([%w_]+)}", mark):gsub("%$([%w_]+)", mark)
	-- A value within quotes that opened before it is followed by the rest of its line.
	return (":" .. value .. ":"):find(":\1[:,%s]") ~= nil
end

-- Refuses a value for PYTHONPATH that drops the present one. Returns the names of the variables that the script
-- extends, apart from those in a container's own command.
local function check_python_path(lines)
	local extended = {}
	for _, line in ipairs(lines) do
		local at = 1
		while true do
			local first, last, name, operator = line:find("%f[%w_]([%u_]*PYTHONPATH)(%+?=)", at)
			if not first then
				break
			end
			local value
			value, at = read_word(line, last + 1)
			local is_ours = name == "PYTHONPATH" or name:find("^%u+ENV_PYTHONPATH$")
			if is_ours and not keeps_python_path(operator == "=" and value or "${PYTHONPATH}" .. value) then
				skip("the script replaces %s, which loads the cap: write %s=yours:$%s", name, name, name)
			end
			extended[name] = extended[name] or not starts_container(line:sub(1, first))
		end
		if line:find("setenv%s+PYTHONPATH%s") and not line:find("%${?PYTHONPATH") then
			skip("the script replaces PYTHONPATH, which loads the cap: add :$PYTHONPATH to the value")
		end
	end
	return extended
end

-- Returns the option, if any, that makes a Python on this line ignore PYTHONPATH or sitecustomize.
local function find_isolating_option(line)
	line = line:gsub("%${?PY%f[^%a]", "python"):gsub("%${?PYBIN", "python")
	for start in line:gmatch("%f[%w]" .. PYTHON .. "[%w_.]*[}\"']*()%s") do
		local at = start
		while true do
			local letters, rest, after = line:match("^%s+%-(%a+)(%S*)()", at)
			if not letters then
				break
			end
			local flags, with_argument = letters:match("^([^cmWX]*)(.*)")
			if flags:find("[IES]") then
				return "-" .. flags:match("[IES]")
			end
			if with_argument:find("^[cm]") then
				break
			end
			local takes_next_word = #with_argument == 1 and rest == ""
			at = takes_next_word and line:match("^%s+%S+()", after) or after
		end
	end
end

-- Returns the variable that carries the cap, or the start of such names, that a line removes.
local function find_removed(line)
	local removers = { "%f[%w_]unset%s", "%f[%w_]unsetenv%s", "%f[%w_]export%s+%-n%s", "env%s[^;&|]*%-u", "%-%-unset=" }
	if not match_any(line, removers) then
		return nil
	end
	for _, name in ipairs({ "[%u_]*PYTHONPATH", "[%u_]*OOMFLEET_CAP_BYTES", "APPTAINER_MOUNT", "SINGULARITY_MOUNT" }) do
		local found = line:match("[%su=\"'](" .. name .. ")[%s;&|)\"']")
		if found then
			return found
		end
	end
	-- As in ${!PYTHON*} or $(env | grep ^PYTHON).
	for start in line:gmatch("[!^%s\"'](%u+)_?[*@%s)|\"']") do
		if match_any(start, { "^PYTHON$", "^OOMFLEET$", "^APPTAINER", "^SINGULARITY" }) then
			return start .. "*"
		end
	end
end

-- Returns the command, if any, with which a line starts a program without the job's variables.
local function find_clearing_command(line)
	for options in line:gmatch("%f[%w]env(%s+%-[^;&|]*)") do
		local own = options:gsub("%s%-[uC]%s+%S+", ""):gsub("%s+[^%s-].*", "") .. " "
		if match_any(own, { "%s%-i", "%s%-%s", "%-%-ignore%-environment" }) then
			return "env -i"
		end
	end
	local as_user = {
		"%f[%w_-](su)%s+%-l?%s", "%f[%w_-](su)%s+%-%-login", "%f[%w](runuser)%s", "%f[%w](sudo)%s+%-[iu]",
	}
	local clears = match_any(line, as_user) or match_any(line, { "%f[%w](exec%s+%-c)%s", "%s(tox)%s" })
	clears = clears or line:match("%f[%w](nextflow)%s.-%f[%w]run%s") -- it starts containers with env -
	return clears or (line:find(PYTHON) and match_any(line, { "%s(sudo)%s", "%s(ssh)%s" }))
end

local function check_variables_are_kept(line)
	local name = find_removed(line) or line:match("%f[%w_]([%u_]*OOMFLEET_CAP_BYTES)=")
	if name then
		skip("the script changes or removes %s, which carries the cap: leave it as it is", name)
	end
	local clears = find_clearing_command(line)
	if clears then
		skip("%s drops the variables that carry the cap: start Python without it", clears)
	end
end

local function check_steps_inherit(found)
	for _, pattern in ipairs({ "%-%-export[=%s]+[\"']?(%a*)", "SLURM_EXPORT_ENV=[\"']?(%a*)" }) do
		for value in found.options:gmatch(pattern) do
			if found.has_steps and value:upper() ~= "ALL" then
				skip("srun would export only some variables, and not those that carry the cap: use --export=ALL")
			end
		end
	end
end

local function check_containers(found, extended)
	local runtime = match_any(found.commands:lower(), OTHER_RUNTIMES)
	if runtime then
		skip("the cap does not reach into %s: use Apptainer or Singularity", runtime)
	end
	local in_step = match_any(found.options, { "%-%-container", SRUN .. "[^\n]*%s%-%-environment[=%s]" })
	if in_step or match_any(found.text, { "\n#SBATCH[^\n]*%s%-%-container", "\n#SBATCH[^\n]*%s%-%-environment" }) then
		skip("the cap does not reach into a container of srun or sbatch (Pyxis): use Apptainer or Singularity")
	end
	local variable = match_any(found.commands, { "(APPTAINER_MOUNT)=", "(SINGULARITY_MOUNT)=" })
	if variable then
		skip("the script sets %s, which mounts the code that sets the cap: use --mount or --bind", variable)
	end
	if found.has_container and found.options:find("%-%-env%-file") then
		skip("a file in --env-file may replace PYTHONPATH, which loads the cap: use --env")
	end
	-- Neither can create the folder on which the hook's is mounted.
	local unmountable = match_any(found.options, { "(%-%-writable)%s", "apptainer%s+build", "singularity%s+build" })
	if unmountable then
		skip("the code that sets the cap cannot be mounted under %s: do that in a job of its own", unmountable)
	end
	local hands_it_on = extended.APPTAINERENV_PYTHONPATH or extended.SINGULARITYENV_PYTHONPATH
	if found.container_inherits and extended.PYTHONPATH and not hands_it_on then
		skip("the container would lose the cap or your PYTHONPATH: extend APPTAINERENV_PYTHONPATH instead")
	end
end

-- Refuses a script under which the cap would not be set. Returns the PYTHONPATH variables that it extends.
function script.check_cap_arrives(found)
	local extended = check_python_path(found.lines)
	for _, line in ipairs(found.lines) do
		check_variables_are_kept(line)
	end
	for _, line in ipairs({ found.text:match("^[^\n]*") .. " ", found.commands }) do
		local option = find_isolating_option(line)
		if option then
			skip("python %s does not load the code that sets the cap: leave that option out", option)
		end
	end
	check_steps_inherit(found)
	check_containers(found, extended)
	return extended
end

-- Returns how many processes a line starts at once, if it is a launcher's.
local function count_processes(line, tasks)
	local own = match_any(line, { "nproc[_-]per[_-]node[=%s]+(%d+)", "%-%-num[_-]processes[=%s]+(%d+)" })
	line = before_python(line)
	if match_any(line, { "^%s*parallel%s", "|%s*parallel%s" }) or (line:find("xargs%s") and line:find("%s%-P")) then
		return math.huge
	end
	local copies = 1
	if match_any(line, { SRUN, "%f[%w]mpirun%s", "%f[%w]mpiexec%s" }) then
		copies = tonumber(match_any(line, { "%s%-np?%s*(%d+)", "%-%-ntasks[=%s]+(%d+)" }) or tasks)
	end
	return copies * tonumber(own or 1)
end

-- Reports whether a script leaves several programs, or one in a loop, running in the background.
local function repeats_in_background(commands)
	local loops, count = 0, 0
	commands = commands:gsub("&&", ";"):gsub("[<>]&", ">"):gsub("&([^%s)])", "%1")
	for command, ending in (commands .. "\n"):gmatch("([^;&\n]*)([;&\n])") do
		local rest, opened = command:gsub("^%s*do%s", "")
		local program = rest:gsub("^[%s({]*nohup%s", ""):match("^[%s({]*([^%s)]*)"):match("[^/]*$")
		loops = math.max(0, loops + opened - (program == "done" and 1 or 0))
		if ending == "&" and not HELPERS[program] then
			-- A group is often a monitor, unless a loop starts it.
			local is_group = program == "" or program == "}"
			count = count + (loops > 0 and 2 or is_group and 0 or 1)
		end
	end
	return count > 1
end

-- Refuses a script that runs several processes at once, since each would take the whole cap.
-- Many ask for tasks only to get CPUs, which is fine.
function script.check_one_process(found, tasks)
	local starts, in_background = 0, false
	for _, line in ipairs(found.lines) do
		if count_processes(line, tasks) > 1 or (tasks > 1 and found.calls_script) then
			skip("a quota is for one process, and the job has several tasks: ask for CPUs with --cpus-per-task")
		end
		for command, ending in (line:gsub("&&", ";"):gsub("[<>]&", ">"):gsub("&>", ">") .. ";"):gmatch("([^;&]*)([;&])") do
			local is_setup = match_any(command, { "%smodule%s", "%secho%s", "%swhich%s", "%spip%s" })
			local is_start = match_any(command, { "[%s/]python[%d.]*%s", SRUN, "torchrun%s" }) or starts_container(command)
			if is_start and not is_setup then
				starts = starts + 1
				in_background = in_background or ending == "&"
			end
		end
	end
	local repeats_python = in_background and (starts > 1 or found.commands:find("%sdone[%s;]"))
	if repeats_python or repeats_in_background(found.commands) then
		skip("a quota is for one process, and the script starts several with &: submit each as a job")
	end
end

-- Refuses a script that counts on a whole GPU. kept holds the variables of Slurm's that it will still have.
function script.check_needs_no_gpu(found, kept)
	local options = { "%-%-gres", "%-%-gpus", "%-%-gpu%-[bf]%a+", "%-%-%a+%-per%-gpu", "%-%-tres%-", "%f[%-]%-G" }
	local option = found.has_steps and match_any(found.options, options)
	if option then
		skip("the script has srun and %s, which would need a whole GPU: leave it out, steps inherit the job's share", option)
	end
	for variable in found.commands:gmatch("%f[%u_]SLURM_[%u_]*") do
		if variable:find("GPUS") and not kept[variable] then
			skip("the script uses %s, which a job with shards may not have: leave it out", variable)
		end
	end
end

return script

-- Gives a job the variables that carry its cap, on the node and in Apptainer or Singularity.
--
-- The job's PYTHONPATH may come from the user's profile, a module or the script, so only the node knows it. Three
-- variables hold the shell code that puts the hook in front of it there, and oomfleet_edit.lua has the script run them.
local import = ...
local common = import("common")
local variables = import("variables")
local given, split = common.given, common.split
local environment = {}

local CODE_VARIABLES = { "OOMFLEET_START", "OOMFLEET_WITHDRAW", "OOMFLEET_RESTORE" }

-- The code below has @HOOK@ for the hook's folder.
local PUT_FIRST = "case ${PYTHONPATH-}: in @HOOK@:*) ;; *) PYTHONPATH=@HOOK@${PYTHONPATH:+:$PYTHONPATH};; esac; "
	.. "export PYTHONPATH"

-- Lets the script test or extend the path that it would have had. Extending an empty one adds the working directory,
-- which jobs rely on.
local WITHDRAW = [[
OOMFLEET_PATH=:${PYTHONPATH-}:
while case $OOMFLEET_PATH in *:@HOOK@:*) true;; *) false;; esac; do
	OOMFLEET_PATH=${OOMFLEET_PATH%%:@HOOK@:*}:${OOMFLEET_PATH#*:@HOOK@:}
done
OOMFLEET_PATH=${OOMFLEET_PATH#:}
PYTHONPATH=${OOMFLEET_PATH%:}]]

-- OOMFLEET_EMPTY_PATH tells the hook the same, for the assignments that the plugin does not see.
local START = [[
[ -r @HOOK@/sitecustomize.py ] ||
	echo oomfleet: this node lacks @HOOK@, so the job may run without its cap: tell your administrator >&2
case ${PYTHONPATH-} in ""|@HOOK@) export OOMFLEET_EMPTY_PATH=1;; esac
if [ -n "${OOMFLEET_SHARE-}" ] && [ -n "${SLURM_JOB_ID-}" ]; then
	export APPTAINERENV_OOMFLEET_SHARE="slurm-$SLURM_JOB_ID" SINGULARITYENV_OOMFLEET_SHARE="slurm-$SLURM_JOB_ID"
fi
eval "$OOMFLEET_RESTORE"]]

-- Puts the hook in front of the path that a container would have had: the one that the user has set for containers,
-- even an empty one, or else the image's, or else @INHERITED@. The container evaluates ${PYTHONPATH:-...} after the
-- image has set its own.
local PATH_IN_CONTAINERS = [[
OOMFLEET_LAST_PATH=${OOMFLEET_LAST_PATH-none}
for OOMFLEET_PATH in "${SINGULARITYENV_PYTHONPATH-$OOMFLEET_LAST_PATH}" \
	"${APPTAINERENV_PYTHONPATH-$OOMFLEET_LAST_PATH}"; do
	[ "$OOMFLEET_PATH" = "$OOMFLEET_LAST_PATH" ] || OOMFLEET_USERS_PATH=${OOMFLEET_PATH:-@HOOK@}
done
OOMFLEET_PATH='${PYTHONPATH:-'@INHERITED@'}'
OOMFLEET_LAST_PATH=@HOOK@:${OOMFLEET_USERS_PATH:-$OOMFLEET_PATH}
export OOMFLEET_LAST_PATH OOMFLEET_USERS_PATH
export APPTAINERENV_PYTHONPATH="$OOMFLEET_LAST_PATH" SINGULARITYENV_PYTHONPATH="$OOMFLEET_LAST_PATH"]]

-- Adds the plugin's mounts to the user's. A container does not start if a mount is missing on the node.
local MOUNTS_BEGIN = [[
OOMFLEET_MOUNTS=${APPTAINER_MOUNT:-${SINGULARITY_MOUNT-}}
OOMFLEET_MOUNTS=${OOMFLEET_MOUNTS%"${OOMFLEET_ADDED_MOUNTS-}"}
export OOMFLEET_ADDED_MOUNTS=]]
local MOUNT_ONE = "[ ! -r %s ] || OOMFLEET_ADDED_MOUNTS=$OOMFLEET_ADDED_MOUNTS%s"
local MOUNTS_END = [[
OOMFLEET_MOUNTS=$OOMFLEET_MOUNTS$OOMFLEET_ADDED_MOUNTS
export APPTAINER_MOUNT="$OOMFLEET_MOUNTS" SINGULARITY_MOUNT="$OOMFLEET_MOUNTS"]]

-- The code above sets these on the node.
local SET_ON_NODE = {
	"PYTHONPATH", "APPTAINERENV_PYTHONPATH", "SINGULARITYENV_PYTHONPATH", "APPTAINER_MOUNT", "SINGULARITY_MOUNT",
	"OOMFLEET_EMPTY_PATH", "OOMFLEET_LAST_PATH", "OOMFLEET_USERS_PATH", "OOMFLEET_ADDED_MOUNTS",
}

local function without_suffix(text, suffix)
	return text:sub(-#suffix) == suffix and text:sub(1, -#suffix - 1) or text
end

-- A job that is submitted from within a job inherits that one's variables, and a cap that was for another run.
-- OOMFLEET_SET lists what this plugin set there. A plugin cannot unset a variable, so it empties them.
function environment.forget_inherited(env)
	for name, value in (env.OOMFLEET_SET or ""):gmatch("([%w_]+)=([^;]*)") do
		for _, prefix in ipairs(variables.PREFIXES) do
			if env[prefix .. name] == value and name:find("^PYTORCH_") then
				env[prefix .. name] = value:gsub(",?per_process_memory_fraction:[%d.]+", "")
			elseif env[prefix .. name] and name == "OOMFLEET_SHARE" then
				env[prefix .. name] = ""
			elseif env[prefix .. name] == value and variables.LIMITS[name] then
				env[prefix .. name] = ""
			end
		end
	end
	local added = given(env.OOMFLEET_ADDED_MOUNTS, "")
	for _, name in ipairs(added and { "APPTAINER_MOUNT", "SINGULARITY_MOUNT" } or {}) do
		env[name] = without_suffix(env[name] or "", added)
	end
	for _, name in ipairs(env.OOMFLEET_START and CODE_VARIABLES or {}) do
		env[name] = ""
	end
end

-- Has srun hand a variable to the job's steps. It applies sbatch's --export again, which would drop the variable or
-- put back its value without the cap.
local function hand_to_steps(env, name)
	local list = env.SLURM_EXPORT_ENV or "ALL"
	if list:upper() == "NONE" or list:upper() == "NIL" then
		env.SLURM_EXPORT_ENV = name
	elseif list:upper() ~= "ALL" then
		list = "," .. list
		for _, item in ipairs({ '"%s=[^"]*"', "'%s=[^']*'", "%s=[^,]*" }) do
			list = list:gsub("," .. item:format(name), "")
		end
		env.SLURM_EXPORT_ENV = (list .. "," .. name):sub(2)
	end
end

local function export(env, name, value)
	env[name] = value
	hand_to_steps(env, name)
end

local function export_to_containers(env, name, value)
	export(env, "APPTAINERENV_" .. name, value)
	export(env, "SINGULARITYENV_" .. name, value)
end

local function put_first(folder, path)
	path = given(path, "") or folder
	return split(path, ":")[1] == folder and path or folder .. ":" .. path
end

-- Returns a line for APPTAINER_MOUNT that shows a path to a container as it is on the node. Sites and scripts often set
-- the variables of --bind, and seldom those of --mount, which takes lines of CSV.
local function mount_line(path)
	return string.format('\ntype=bind,"source=%s","destination=%s",ro', path, path)
end

local function quote(text)
	return "'" .. text:gsub("'", "'\\''") .. "'"
end

-- Returns code with a folder in place of @HOOK@. The folder gets no quotes, so that the code can stand within some.
local function fill(code, hook)
	local word = hook:gsub("[^%w_./@+\128-\255-]", "\\%0")
	return (code:gsub("@HOOK@", { ["@HOOK@"] = word }))
end

function environment.command_to_put_first(hook)
	return fill(PUT_FIRST, hook)
end

-- Where the script changes PYTHONPATH for one command only, a container that this starts unseen must inherit it.
local function sets_path_in_containers(script)
	return not script.inline_path
end

-- Reports whether the node will load the user's profile, as under --export=NONE. Submitted variables replace its own.
function environment.loads_profile(env)
	return env.SLURM_GET_USER_ENV == "1"
end

-- Loads the hook with the variables that the job was submitted with.
local function load_hook(env, hook, script)
	env.PYTHONPATH = put_first(hook, env.PYTHONPATH)
	env.OOMFLEET_ADDED_MOUNTS = mount_line(hook)
	env.APPTAINER_MOUNT = (given(env.APPTAINER_MOUNT, "") or env.SINGULARITY_MOUNT or "") .. mount_line(hook)
	env.SINGULARITY_MOUNT = env.APPTAINER_MOUNT
	if sets_path_in_containers(script) then
		local users = env.APPTAINERENV_PYTHONPATH or env.SINGULARITYENV_PYTHONPATH
		if users and users ~= env.OOMFLEET_LAST_PATH then -- else it is from the job that submitted this one
			env.OOMFLEET_USERS_PATH = given(users, "") or hook
		end
		local inherited = script.has_clean_container and hook or env.PYTHONPATH
		local path = given(env.OOMFLEET_USERS_PATH, "") or "${PYTHONPATH:-" .. inherited .. "}"
		env.OOMFLEET_LAST_PATH = put_first(hook, path)
		export_to_containers(env, "PYTHONPATH", env.OOMFLEET_LAST_PATH)
	end
end

-- Returns the code that loads the hook again, whatever has happened to the variables.
local function code_to_restore(env, hook, script)
	local lines = { fill(PUT_FIRST, hook), MOUNTS_BEGIN }
	local token = env.OOMFLEET_TOKEN_FILE or ""
	for _, path in ipairs({ hook, token:match("^/[%w_./@+-]+$") }) do
		lines[#lines + 1] = MOUNT_ONE:format(quote(path), quote(mount_line(path)))
	end
	lines[#lines + 1] = MOUNTS_END
	if sets_path_in_containers(script) then
		local inherited = script.has_clean_container and "@HOOK@" or "$PYTHONPATH"
		lines[#lines + 1] = fill(PATH_IN_CONTAINERS:gsub("@INHERITED@", inherited), hook)
	end
	return table.concat(lines, "\n")
end

-- Returns a command that removes the allocator's variables which are empty, as forget_inherited may leave them. A job
-- that sets one only if it is missing would otherwise lose the settings that it was measured with.
local function command_to_remove_empty_settings(env)
	local names = {}
	for _, name in ipairs({ "PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF" }) do
		for _, prefix in ipairs(variables.PREFIXES) do
			local is_in_table = (";" .. env.OOMFLEET_SET):find(";" .. name .. "=", 1, true)
			if env[prefix .. name] == "" and not is_in_table then
				names[#names + 1] = prefix .. name
			end
		end
	end
	return #names > 0 and "\nunset " .. table.concat(names, " ") or ""
end

-- Sets a plan's variables. Its hook is the folder of the Python file that sets a cap in bytes under any torch, and
-- first_commands are to run when the script starts.
function environment.set(env, plan, script, first_commands)
	for _, assignment in ipairs(plan.variables) do
		local name, value = assignment:match("^([^=]+)=(.*)$")
		export(env, name, value)
		export_to_containers(env, name, value)
		-- torch reads the old name first, even where it is empty.
		if not plan.hook and name == "PYTORCH_ALLOC_CONF" and env.PYTORCH_CUDA_ALLOC_CONF then
			export(env, "PYTORCH_CUDA_ALLOC_CONF", value)
		end
	end
	for name in pairs(variables.FOR_REPORT) do
		local is_set_elsewhere = env["APPTAINERENV_" .. name] or script.assigned[name]
		if env[name] and not is_set_elsewhere then
			export_to_containers(env, name, env[name])
		end
	end
	env.OOMFLEET_SET = table.concat(plan.variables, ";")
	local start = table.concat(first_commands, "\n") .. command_to_remove_empty_settings(env)
	if plan.hook then
		for _, name in ipairs(SET_ON_NODE) do
			hand_to_steps(env, name)
		end
		if not environment.loads_profile(env) then
			load_hook(env, plan.hook, script)
		end
		export(env, "OOMFLEET_WITHDRAW", fill(WITHDRAW, plan.hook))
		export(env, "OOMFLEET_RESTORE", code_to_restore(env, plan.hook, script))
		start = start .. "\n" .. fill(START, plan.hook)
	end
	env.OOMFLEET_START = start
end

return environment

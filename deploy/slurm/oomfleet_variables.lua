-- Refuses a job whose variables would change its cap, or configure a container or a step in a way that is not known to
-- be harmless. It looks at the job's environment, and at each variable that the script sets or removes.
local import = ...
local common = import("common")
local expand = import("expand")
local harmless = import("harmless")
local given, skip = common.given, common.skip
local variables = {}

-- A variable with one of the last two prefixes is set in a container, even under --cleanenv.
variables.PREFIXES = { "", "APPTAINERENV_", "SINGULARITYENV_" }
variables.LIMITS = common.set_of("CUDA_MPS_PINNED_DEVICE_MEM_LIMIT OOMFLEET_MEMORY_FRACTION OOMFLEET_CAP_BYTES")
-- The job's own variables that its report depends on.
variables.FOR_REPORT = common.set_of("OOMFLEET_TOKEN OOMFLEET_TOKEN_FILE OOMFLEET_CA OOMFLEET_REPORT OOMFLEET_HOST")

local ALLOCATOR_SETTINGS = common.set_of("PYTORCH_CUDA_ALLOC_CONF PYTORCH_ALLOC_CONF")
-- With this, PyTorch takes memory straight from CUDA, past the allocator and its cap.
local NO_CACHING = "PYTORCH_NO_CUDA_MEMORY_CACHING"
local CARRIES_CAP = common.set_of("PYTHONPATH OOMFLEET_CAP_BYTES APPTAINER_MOUNT SINGULARITY_MOUNT")

local function without_prefix(name)
	return name:match("^APPTAINERENV_(.+)") or name:match("^SINGULARITYENV_(.+)") or name
end

local function refuse_configuration(name)
	skip("%s configures a container or a step, and is not known to keep the cap: unset it", name)
end

local function refuse_settings(name)
	skip("the table does not hold under your %s: unset it, or ask for a table with it", name)
end

-- Refuses a value that a table does not hold under. head has the allocator's settings and the swept variables.
local function check_value(name, value, head)
	if ALLOCATOR_SETTINGS[name] and value ~= head.settings then
		refuse_settings(name)
	elseif head.swept[name] ~= nil and value ~= head.swept[name] then
		refuse_settings(name)
	elseif name == NO_CACHING and value ~= "" then
		skip("no cap holds under %s: unset it", name)
	elseif variables.LIMITS[name] then
		skip("the job has its own limit in %s", name)
	end
end

-- Refuses a list of the variables that srun exports, unless it begins with all of them. Returns its other items.
function variables.check_export(where, list)
	local items = common.split(list, ",")
	if table.remove(items, 1):upper() ~= "ALL" then
		skip("%s=%s would hide the cap from srun's step: make it ALL", where, expand.show(list))
	end
	return items
end

-- Refuses a job for a variable that it was submitted with.
function variables.check_environment(env, head)
	for name in pairs(harmless.OTHER_VARIABLES) do
		if given(env[name], "") then
			refuse_configuration(name)
		end
	end
	if env.SRUN_EXPORT_ENV then
		variables.check_export("SRUN_EXPORT_ENV", env.SRUN_EXPORT_ENV)
	end
	for _, names in ipairs({ ALLOCATOR_SETTINGS, { [NO_CACHING] = true }, variables.LIMITS, head.swept }) do
		for name in pairs(names) do
			for _, prefix in ipairs(variables.PREFIXES) do
				if given(env[prefix .. name], "") then
					check_value(name, env[prefix .. name], head)
				end
			end
		end
	end
end

-- Reports whether a value has the present path among its folders, whole. An escaped reference does not count, since
-- a container takes it for the image's path.
local function keeps_python_path(value)
	for _, prefix in ipairs(variables.PREFIXES) do
		if (":" .. value .. ":"):find(":" .. expand.unknown_variable(prefix .. "PYTHONPATH") .. ":", 1, true) then
			return true
		end
	end
	return false
end

-- Refuses a script for an assignment. script has the table's settings and swept variables, and the set of the
-- variables that it reads. option is the one that makes the assignment, if any.
function variables.check_assignment(name, value, script, option)
	local plain_name = without_prefix(name)
	check_value(plain_name, value, script)
	if plain_name == "PYTHONPATH" and not keeps_python_path(value) then
		local instead = string.format("write export %s=yours:$%s instead", name, name)
		skip("%s replaces %s, which loads the cap: %s", option or "the script", option and plain_name or name, instead)
	elseif not harmless.allows_variable(name, script.reads[name]) then
		refuse_configuration(name)
	elseif name == "SLURM_EXPORT_ENV" or name == "SRUN_EXPORT_ENV" then
		variables.check_list(name, variables.check_export(name, value), script)
	end
end

-- Checks the items like NAME=value of an option that sets variables.
function variables.check_list(option, items, script)
	local prefix = option == "--env" and "APPTAINERENV_" or ""
	for _, item in ipairs(items) do
		local name, value = expand.read_assignment((item:gsub('"', "")))
		if name then
			variables.check_assignment(prefix .. name, value, script, option)
		elseif expand.has_unknown(item) then
			skip("the plugin cannot tell which variables %s sets: write them out", expand.show(item))
		end
	end
end

-- Refuses a script for a variable that it removes.
function variables.check_removal(name, script)
	local plain_name = without_prefix(name)
	if expand.has_unknown(name) then
		skip("the script removes %s, which may carry the cap: name each variable", expand.show(name))
	elseif CARRIES_CAP[plain_name] then
		skip("the script removes %s, which carries the cap: leave it as it is", name)
	elseif script.swept[plain_name] or ALLOCATOR_SETTINGS[plain_name] and script.settings ~= "" then
		skip("the table holds only under the settings in %s: do not unset it", name)
	end
end

-- Refuses a script whose Python sets the allocator's settings in os.environ.
function variables.check_python_code(text)
	for name in pairs(ALLOCATOR_SETTINGS) do
		if text:find(name .. "[\\\"']+%]%s*=[^=]") then
			refuse_settings(name)
		end
	end
end

return variables

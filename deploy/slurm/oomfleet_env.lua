-- Gives a job the variables that carry its cap, on the node and in Apptainer or Singularity.
local common = ...
local given, skip, split = common.given, common.skip, common.split
local environment = {}

local LIMITS = { CUDA_MPS_PINNED_DEVICE_MEM_LIMIT = true, OOMFLEET_MEMORY_FRACTION = true, OOMFLEET_CAP_BYTES = true }

-- With this, PyTorch takes memory straight from CUDA, past the allocator and its cap.
local NO_CACHING = "PYTORCH_NO_CUDA_MEMORY_CACHING"

-- A variable with one of the last two prefixes is set in a container, even under --cleanenv.
local PREFIXES = { "", "APPTAINERENV_", "SINGULARITYENV_" }

-- The job's own variables that its report depends on.
local REPORT_VARIABLES = { "OOMFLEET_TOKEN", "OOMFLEET_TOKEN_FILE", "OOMFLEET_CA", "OOMFLEET_REPORT", "OOMFLEET_HOST" }

-- A job that is submitted from within a job inherits that one's variables, and a cap
-- that was for another run. OOMFLEET_SET lists what this plugin set there.
function environment.forget_inherited(env)
	for name, value in (env.OOMFLEET_SET or ""):gmatch("([%w_]+)=([^;]*)") do
		for _, prefix in ipairs(PREFIXES) do
			if env[prefix .. name] == value and name:find("^PYTORCH_") then
				env[prefix .. name] = value:gsub(",?per_process_memory_fraction:[%d.]+", "")
			elseif env[prefix .. name] == value and LIMITS[name] then
				env[prefix .. name] = "" -- a plugin cannot unset one
			end
		end
	end
end

-- Sets a variable for the script and its steps. srun applies sbatch's --export again,
-- which would drop the variable or put back its value without the cap.
local function export(env, name, value)
	env[name] = value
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

-- Refuses a job with a limit of its own, or with other allocator settings than the table's.
function environment.check_settings(env, commands, settings)
	for _, variable in ipairs({ "PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF" }) do
		local differs = false
		for _, prefix in ipairs(PREFIXES) do
			differs = differs or (given(env[prefix .. variable], "") or settings) ~= settings
		end
		for value in commands:gmatch(variable .. "=[\"']?([^%s;\"']*)") do
			differs = differs or value ~= settings
		end
		local is_removed = settings ~= "" and commands:find("%f[%w_]unset%s[^\n;&|]*" .. variable)
		if is_removed then
			skip("the table holds only under the settings in %s: do not unset it", variable)
		end
		if differs or commands:find(variable .. "[\\\"']+%]%s*=[^=]") then -- the latter is Python's os.environ
			skip("the table does not hold under your %s: unset it, or ask for a table with it", variable)
		end
	end
	local is_uncached = commands:find(NO_CACHING .. "=[\"']?%w")
	for _, prefix in ipairs(PREFIXES) do
		is_uncached = is_uncached or given(env[prefix .. NO_CACHING], "")
	end
	if is_uncached then
		skip("no cap holds under %s: unset it", NO_CACHING)
	end
	for variable in pairs(LIMITS) do
		if (env[variable] or "") ~= "" then
			skip("the job has its own limit in %s", variable)
		end
	end
end

local function export_to_containers(env, name, value)
	export(env, "APPTAINERENV_" .. name, value)
	export(env, "SINGULARITYENV_" .. name, value)
end

local function put_first(folder, path)
	path = given(path, "") or folder
	return split(path, ":")[1] == folder and path or folder .. ":" .. path
end

-- Returns a list of mounts with one more, at the same path as on the node. Sites and scripts
-- often set the variables of --bind, and seldom those of --mount, which takes lines of CSV.
local function add_mount(mounts, path)
	local mount = string.format('type=bind,"source=%s","destination=%s",ro', path, path)
	if mounts and mounts:find(mount, 1, true) then
		return mounts
	end
	return given(mounts, "") and mounts .. "\n" .. mount or mount
end

-- Puts the hook in front of the PYTHONPATH that a container would have had.
local function load_hook_in_containers(env, hook, script, extended)
	local mounts = add_mount(env.APPTAINER_MOUNT or env.SINGULARITY_MOUNT, hook)
	export(env, "APPTAINER_MOUNT", mounts)
	export(env, "SINGULARITY_MOUNT", mounts)
	-- The container evaluates this, after the image has set its own PYTHONPATH. That replaces the node's.
	local otherwise = (script.container_inherits or not script.has_container) and env.PYTHONPATH or hook
	local own = env.APPTAINERENV_PYTHONPATH or env.SINGULARITYENV_PYTHONPATH
	local path = put_first(hook, own or "${PYTHONPATH:-" .. otherwise .. "}")
	if extended.SINGULARITYENV_PYTHONPATH then
		export(env, "SINGULARITYENV_PYTHONPATH", path) -- Apptainer's own name would hide what the script adds
	elseif script.has_container or not extended.PYTHONPATH then
		export_to_containers(env, "PYTHONPATH", path)
	end
end

-- Sets a row's variables. hook is the folder of the Python file that sets a cap in bytes under any
-- torch, and extended has the names of the PYTHONPATH variables that the script adds to.
function environment.set(env, row, hook, script, extended)
	for i = 3, #row do
		local variable, value = row[i]:match("^([^=]+)=(.*)$")
		export(env, variable, value)
		export_to_containers(env, variable, value)
		-- torch reads the old name first, even where it is empty.
		if not hook and variable == "PYTORCH_ALLOC_CONF" and env.PYTORCH_CUDA_ALLOC_CONF then
			export(env, "PYTORCH_CUDA_ALLOC_CONF", value)
		end
	end
	if hook then
		export(env, "PYTHONPATH", put_first(hook, env.PYTHONPATH))
		load_hook_in_containers(env, hook, script, extended)
	end
	for _, name in ipairs(REPORT_VARIABLES) do
		-- A script that sets one itself must not be overruled.
		local is_set_elsewhere = env["APPTAINERENV_" .. name] or script.commands:find(name .. "=", 1, true)
		if env[name] and not is_set_elsewhere then
			export_to_containers(env, name, env[name])
		end
	end
	env.OOMFLEET_SET = table.concat(row, ";", 3)
end

-- Returns a shell command that shows the job's token file to its containers, or nil. Only the node
-- can tell whether the file is there, and a container does not start if a mount is missing.
function environment.mount_token(env)
	local path = env.OOMFLEET_TOKEN_FILE
	if not (path and env.APPTAINER_MOUNT and path:find("^/[%w_./@+-]+$")) then
		return nil
	end
	env.OOMFLEET_MOUNTS = add_mount(env.APPTAINER_MOUNT, path)
	return '[ ! -r ' .. path .. ' ] || export APPTAINER_MOUNT="$OOMFLEET_MOUNTS" SINGULARITY_MOUNT="$OOMFLEET_MOUNTS"'
end

return environment

-- Gives a batch job with --gres=gpu:1 --comment=oomfleet:NAME:LENGTH its share of the
-- card and its allocator cap. job_submit.lua calls it. For Lua 5.1 and later.
--
-- slurmctld holds its locks while this runs, so it reads one file, which
-- `fleetctl slurm table` wrote, and opens no socket and starts no process. Keep the
-- tables on a local disk. It rejects no job: without an answer the job stays as it
-- was submitted, and sbatch prints why.
local oomfleet = {}

local FORMAT = "oomfleet-slurm-table/1"
local NAME = "%w[%w_.-]*" -- of a file or folder: no slash, and no dot in front
local LIMITS = { CUDA_MPS_PINNED_DEVICE_MEM_LIMIT = true, OOMFLEET_MEMORY_FRACTION = true }

local function skip(...)
	error(string.format(...), 0)
end

local function split(text, separator)
	local fields = {}
	for field in (text .. separator):gmatch("(.-)" .. separator) do
		fields[#fields + 1] = field
	end
	return fields
end

local function partition_of(job, partitions)
	local name = job.partition
	for key, partition in pairs(partitions) do
		if not name and partition.flag_default == 1 then
			name = key
		end
	end
	if not (name or ""):match("^" .. NAME .. "$") then
		skip("a quota is for one card model: name one partition")
	end
	return name
end

-- Finds the request for one GPU. Versions of Slurm write "gres:" or "gres/" before it,
-- and the job's own spelling is kept.
local function gpu_of(job)
	local found = {}
	local items = split(job.tres_per_node or "", ",")
	for at, item in ipairs(items) do
		local prefix = item:match("^gres[:/]") or ""
		local words = split(item:sub(#prefix + 1):gsub("=", ":"), ":")
		if words[1] == "gpu" then
			local count = words[#words]:match("^%d+$") and table.remove(words) or "1"
			found[#found + 1] = { items = items, at = at, prefix = prefix, type = words[2], one = count == "1" and #words <= 2 }
		end
	end
	local gpu = found[1]
	if #found ~= 1 or not gpu.one or gpu.type and not gpu.type:match("^" .. NAME .. "$") then
		skip("ask for one GPU, with --gres=gpu:1")
	end
	-- These count by GPUs, and a job with shards has none.
	for _, field in ipairs({ "tres_per_job", "tres_per_task", "tres_per_socket", "cpus_per_tres", "mem_per_tres" }) do
		if (job[field] or ""):find("gpu", 1, true) then
			skip("leave out --gpus, --gpus-per-task, --cpus-per-gpu and --mem-per-gpu, which need a whole GPU")
		end
	end
	for field, unset in pairs({ num_tasks = slurm.NO_VAL, ntasks_per_node = slurm.NO_VAL16, ntasks_per_tres = slurm.NO_VAL16 }) do
		if job[field] ~= unset and (job[field] or 1) > 1 then
			skip("a quota is for one process, and the job has several tasks")
		end
	end
	return gpu
end

-- Returns the fields of a length's row, and the allocator settings of the table.
local function look_up(path, length)
	local file = io.open(path)
	if not file then
		skip("there is no table %s: check the name, or ask your administrator for one", path)
	end
	local text = file:read("*a") or ""
	file:close()
	local head = split(text:match("^[^\n]*"), "\t")
	if head[1] ~= FORMAT or #head < 4 or not tonumber(head[2]) then
		skip("%s is not a table that this plugin reads: tell your administrator", path)
	end
	if os.time() >= tonumber(head[2]) then
		skip("%s has expired: tell your administrator", path)
	end
	local _, last = text:find("\n" .. length .. "\t", 1, true)
	local row = split(last and text:match("^([^\n]*)\n", last + 1) or "", "\t")
	if #row < 2 then
		skip("the table has the lengths %s, and not %s", head[3], length)
	end
	if row[1] == "-" then
		skip("%s", row[2])
	end
	return row, head[4]
end

-- A job that is submitted from within a job inherits that one's variables, and a cap
-- that was for another run. OOMFLEET_SET lists what this plugin set there.
local function forget_inherited(env)
	for name, value in (env.OOMFLEET_SET or ""):gmatch("([%w_]+)=([^;]*)") do
		if env[name] == value and name:find("^PYTORCH_") then
			env[name] = value:gsub(",?per_process_memory_fraction:[%d.]+", "")
		elseif env[name] == value and LIMITS[name] then
			env[name] = "" -- a plugin cannot unset one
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

local function apply(job, partitions, folder)
	local name, length = (job.comment .. " "):match("oomfleet:(" .. NAME .. "):0*(%d+)%s")
	if not name then
		skip("write --comment=oomfleet:NAME:LENGTH, like oomfleet:esmfold:384")
	end
	if not job.script then
		skip("Slurm lets a plugin set the cap for sbatch only, not for srun or salloc")
	end
	local env = job.environment
	forget_inherited(env)
	local gpu = gpu_of(job)
	local path = folder .. "/" .. partition_of(job, partitions) .. (gpu.type and "/" .. gpu.type or "") .. "/" .. name .. ".tsv"
	local row, settings = look_up(path, length)
	for _, variable in ipairs({ "PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF" }) do
		local own = env[variable] or ""
		if own ~= "" and own ~= settings then
			skip("the table does not hold under your %s: unset it, or ask for a table with it", variable)
		end
	end
	for variable in pairs(LIMITS) do
		if (env[variable] or "") ~= "" then
			skip("the job has its own limit in %s", variable)
		end
	end

	local kind, count = row[1]:match("^(%a+):(%d+)$")
	local gres = kind .. (gpu.type and ":" .. gpu.type or "") .. ":" .. count
	for i = 3, #row do
		local variable, value = row[i]:match("^([^=]+)=(.*)$")
		export(env, variable, value)
		-- torch reads the old name first, even where it is empty.
		if variable == "PYTORCH_ALLOC_CONF" and env.PYTORCH_CUDA_ALLOC_CONF then
			export(env, "PYTORCH_CUDA_ALLOC_CONF", value)
		end
	end
	env.OOMFLEET_SET = table.concat(row, ";", 3)
	gpu.items[gpu.at] = gpu.prefix .. gres
	job.tres_per_node = table.concat(gpu.items, ",")
	return "--gres=" .. gres .. ", " .. row[2]
end

-- Changes job_desc if its comment asks. folder holds the tables.
function oomfleet.submit(job, partitions, folder)
	if not (job.comment or ""):find("oomfleet:", 1, true) then
		return
	end
	local ok, sentence = pcall(apply, job, partitions, folder)
	slurm.log_user("oomfleet: %s%s", ok and "" or "job unchanged: ", tostring(sentence))
end

return oomfleet

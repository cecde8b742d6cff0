-- Gives a batch job with --gres=gpu:1 --comment=oomfleet:NAME:LENGTH (or FROM..TO) its
-- share of the card and its allocator cap. job_submit.lua calls it. For Lua 5.1 and later.
--
-- slurmctld holds its locks while this runs, so it only reads slurm.conf and one table
-- that `fleetctl slurm table` wrote. Keep the tables on a local disk. It rejects no job:
-- without an answer the job stays as it was submitted, and sbatch prints why.
local oomfleet = {}

local FORMAT = "oomfleet-slurm-table/1"
local NAME = "%w[%w_.-]*" -- of a file or folder: no slash, and no dot in front
local LIMITS = { CUDA_MPS_PINNED_DEVICE_MEM_LIMIT = true, OOMFLEET_MEMORY_FRACTION = true, OOMFLEET_CAP_BYTES = true }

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

local function given(value, unset)
	return value ~= unset and value or nil
end

local function read_file(path)
	local file = io.open(path)
	if not file then
		return nil
	end
	local text = file:read("*a")
	file:close()
	return text or ""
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
	for field, unset in pairs({ num_tasks = slurm.NO_VAL, min_nodes = slurm.NO_VAL, ntasks_per_node = slurm.NO_VAL16, ntasks_per_tres = slurm.NO_VAL16 }) do
		if (given(job[field], unset) or 1) > 1 then
			skip("a quota is for one process, and the job has several tasks")
		end
	end
	if given(job.het_job_offset, slurm.NO_VAL) then
		skip("a quota is for one process, and the job is heterogeneous")
	end
	return gpu
end

-- Refuses what counts by GPUs, in the job or in its steps: a job with shards has none.
local function check_shareable(job, commands)
	if job.shared == 0 then
		skip("a job with --exclusive shares no GPU")
	end
	local counts_gpus = given(job.ntasks_per_tres, slurm.NO_VAL16)
	for _, field in ipairs({ "tres_per_job", "tres_per_task", "tres_per_socket", "cpus_per_tres", "mem_per_tres", "tres_freq", "tres_bind" }) do
		counts_gpus = counts_gpus or (job[field] or ""):find("gpu", 1, true)
	end
	if counts_gpus then
		skip("leave out --gpus, --gpu-bind, --gpu-freq and the --...-per-gpu options, which need a whole GPU")
	end
	for _, name in ipairs({ "GPUS_PER_NODE", "GPUS", "GPUS_PER_TASK", "GPUS_PER_SOCKET", "GRES" }) do
		if job.environment["SLURM_" .. name] then
			skip("SLURM_%s would make srun ask for a whole GPU: submit with --gres=gpu:1 alone", name)
		end
	end
	local has_steps = commands:find("%f[%w]srun%f[%W]")
	for _, option in ipairs({ "%-%-gres", "%-%-gpus", "%-%-gpu%-[bf]%a+", "%-%-%a+%-per%-gpu", "%-%-tres%-", "%f[%-]%-G" }) do
		if has_steps and commands:find(option) then
			skip("the script has srun and %s, which would need a whole GPU: leave it out, steps inherit the job's share", commands:match(option))
		end
	end
	local variable = commands:match("%f[%u_]SLURM_[%u_]*GPUS[%u_]*")
	if variable then
		skip("the script uses %s, which a job with shards may not have", variable)
	end
end

-- Calls visit with the settings of each line of a file of Slurm's, by lower-case key.
local function read_conf(path, visit, state)
	local text = read_file(path) or skip("%s cannot be read, so DefCpuPerGPU and DefMemPerGPU are unknown: tell your administrator", path)
	for line in text:gsub("#[^\n]*", ""):gsub("\\[ \t\r]*\n", ""):gmatch("[^\n]+") do
		local word, included = line:match("^%s*(%a+)%s+(%S+)")
		if word and word:lower() == "include" then
			included = included:gsub("%%c", state.cluster or "")
			read_conf(included:find("^/") and included or path:match("^(.-)[^/]*$") .. included, visit, state)
		elseif not line:find("^%s*NodeName") then
			local settings = {}
			for key, value in line:gmatch('(%a+)%s*=%s*"?([^%s"]*)') do
				settings[key:lower()] = value
			end
			state.cluster = settings.clustername and settings.clustername:lower() or state.cluster
			visit(settings)
		end
	end
end

-- Returns a partition's defaults and limits. Slurm does not show them all to plugins.
local function read_partition(conf, name)
	local cluster, default, own = {}, {}, nil
	read_conf(conf, function(settings)
		local to = cluster
		if settings.partitionname == name then
			own = {}
			to = own
		elseif settings.partitionname then
			to = not own and settings.partitionname:upper() == "DEFAULT" and default or {}
		end
		for key, value in pairs(settings) do
			to[key] = value
		end
	end, {})
	local found = {}
	for _, key in ipairs({ "defcpupergpu", "defmempergpu", "maxmempercpu", "maxmempernode" }) do
		local text = own and (own[key] or default[key]) or cluster[key] or "0"
		if not tonumber(text) and key:find("^def") then
			skip("%s=%s in slurm.conf is not a plain number: tell your administrator", key, text)
		end
		found[key] = given(tonumber(text), 0)
	end
	return found
end

-- Returns the job's fields that keep what DefCpuPerGPU and DefMemPerGPU would give it.
-- Slurm applies neither to shards.
local function keep_host_resources(job, partition)
	local fields = {}
	local per_task = given(job.cpus_per_task, slurm.NO_VAL16)
	local cpus = math.max(per_task or 1, given(job.pn_min_cpus, slurm.NO_VAL16) or 1)
	if partition.defcpupergpu and not per_task then
		if cpus > partition.defcpupergpu then
			skip("--mincpus could give other CPUs with shards: use --cpus-per-task")
		end
		cpus = partition.defcpupergpu
		-- As sbatch fills them in for --cpus-per-task.
		fields = { cpus_per_task = cpus, min_cpus = cpus, pn_min_cpus = cpus }
	end
	if partition.defmempergpu and not job.min_mem_per_node and not job.min_mem_per_cpu then
		if partition.defmempergpu > math.min(partition.maxmempernode or math.huge, cpus * (partition.maxmempercpu or math.huge)) then
			skip("DefMemPerGPU is above the partition's memory limit: give --mem")
		end
		fields.pn_min_memory = partition.defmempergpu
	end
	return fields
end

-- Returns the key of the narrowest row that holds a range. Rows go from narrow to wide.
local function find_range(text, first, last)
	for from, to in text:gmatch("\n(%d+)%.%.(%d+)\t") do
		if tonumber(from) <= first and last <= tonumber(to) then
			return from .. ".." .. to
		end
	end
	skip("the table has no range that holds %s..%s: ask your administrator for one", first, last)
end

-- Returns the fields of the row for a length or range, and those of the table's first line.
local function look_up(path, length, range_end)
	local text = read_file(path) or skip("there is no table %s: check the name, or ask your administrator for one", path)
	local head = split(text:match("^[^\n]*"), "\t")
	if head[1] ~= FORMAT or #head < 4 or not tonumber(head[2]) then
		skip("%s is not a table that this plugin reads: tell your administrator", path)
	end
	if os.time() >= tonumber(head[2]) then
		skip("%s has expired: tell your administrator", path)
	end
	if range_end then
		length = find_range(text, tonumber(length), tonumber(range_end))
	end
	local _, last = text:find("\n" .. length .. "\t", 1, true)
	local row = split(last and text:match("^([^\n]*)\n", last + 1) or "", "\t")
	if #row < 2 then
		skip("the table has the lengths %s, and not %s", head[3], length)
	end
	if row[1] == "-" then
		skip("%s", row[2])
	end
	return row, head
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

local function parse_comment(comment)
	local name, lengths = comment:match("oomfleet:(" .. NAME .. "):(%S+)")
	local first, last = (lengths or ""):match("^(%d+)%.%.(%d+)$")
	first = first or (lengths or ""):match("^0*(%d+)$")
	if not first or last and tonumber(last) < tonumber(first) then
		skip("write --comment=oomfleet:NAME:LENGTH, like oomfleet:esmfold:384, or oomfleet:esmfold:60..384 for many inputs in one process")
	end
	return name, first, last
end

local function check_settings(env, commands, settings)
	for _, variable in ipairs({ "PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF" }) do
		local own = env[variable] or ""
		local differs = own ~= "" and own ~= settings
		for value in commands:gmatch(variable .. "=[\"']?([^%s;\"']*)") do
			differs = differs or value ~= settings
		end
		if differs then
			skip("the table does not hold under your %s: unset it, or ask for a table with it", variable)
		end
	end
	for variable in pairs(LIMITS) do
		if (env[variable] or "") ~= "" then
			skip("the job has its own limit in %s", variable)
		end
	end
end

-- hook is the folder of the Python file that sets a cap in bytes under any torch.
-- Returns the row with only the variables that are marked for use with the import hook.
-- The others are for older plugins, and an older table has no marked ones.
local function select_variables(row)
	local selected = { row[1], row[2] }
	for i = 3, #row do
		selected[#selected + 1] = row[i]:match("^OOMFLEET_HOOK_(.+)$")
	end
	return #selected > 2 and selected or row
end

local function set_variables(env, row, hook)
	for i = 3, #row do
		local variable, value = row[i]:match("^([^=]+)=(.*)$")
		export(env, variable, value)
		-- torch reads the old name first, even where it is empty.
		if not hook and variable == "PYTORCH_ALLOC_CONF" and env.PYTORCH_CUDA_ALLOC_CONF then
			export(env, "PYTORCH_CUDA_ALLOC_CONF", value)
		end
	end
	if hook then
		local path = given(env.PYTHONPATH, "") or hook
		export(env, "PYTHONPATH", split(path, ":")[1] == hook and path or hook .. ":" .. path)
	end
	env.OOMFLEET_SET = table.concat(row, ";", 3)
end

local function apply(job, partitions, folder, conf)
	local name, length, range_end = parse_comment(job.comment)
	if not job.script then
		skip("Slurm lets a plugin set the cap for sbatch only, not for srun or salloc")
	end
	local gpu, partition = gpu_of(job), partition_of(job, partitions)
	local path = folder .. "/" .. partition .. (gpu.type and "/" .. gpu.type or "") .. "/" .. name .. ".tsv"
	local row, head = look_up(path, length, range_end)
	local commands = job.script:gsub("\n[ \t]*#[^\n]*", "")
	check_settings(job.environment, commands, head[4])
	local kind, count = row[1]:match("^(%a+):(%d+)$")
	local gres = kind .. (gpu.type and ":" .. gpu.type or "") .. ":" .. count
	local fields = {}
	if kind ~= "gpu" then
		check_shareable(job, commands)
		fields = keep_host_resources(job, read_partition(conf, partition))
	end

	for field, value in pairs(fields) do
		job[field] = value
	end
	set_variables(job.environment, select_variables(row), given(head[5], ""))
	gpu.items[gpu.at] = gpu.prefix .. gres
	job.tres_per_node = table.concat(gpu.items, ",")
	return "--gres=" .. gres .. ", " .. row[2]
end

-- Changes job_desc if its comment asks. folder holds the tables.
function oomfleet.submit(job, partitions, folder)
	if job.script then
		pcall(forget_inherited, job.environment)
	end
	if not (job.comment or ""):find("oomfleet:", 1, true) then
		return
	end
	-- The caller is job_submit.lua, which lies beside slurm.conf.
	local beside = debug.getinfo(2, "S").source:match("^@(.*/)") or "/etc/slurm/"
	local ok, sentence = pcall(apply, job, partitions, folder, os.getenv("SLURM_CONF") or beside .. "slurm.conf")
	slurm.log_user("oomfleet: %s%s", ok and "" or "job unchanged: ", tostring(sentence))
end

return oomfleet

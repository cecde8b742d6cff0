-- Turns a job's request for one GPU into one for shards, with the same CPUs and host memory.
local import = ...
local common = import("common")
local given, read_file, skip, split = common.given, common.read_file, common.skip, common.split
local request = {}

-- The fields of --gres and --gpus-per-node, of --gpus, and of --gpus-per-task.
local GPU_FIELDS = { "tres_per_node", "tres_per_job", "tres_per_task" }

-- sbatch repeats its options in these variables, from which srun takes them for each step.
local STEP_VARIABLES = {
	"SLURM_GPUS", "SLURM_GPUS_PER_NODE", "SLURM_GPUS_PER_TASK", "SLURM_GPUS_PER_SOCKET", "SLURM_CPUS_PER_GPU",
	"SLURM_MEM_PER_GPU", "SLURM_GRES", "SLURM_TRES_PER_TASK", "SLURM_TRES_BIND",
}

-- Returns the items of a list of resources that are about GPUs, and the others. Versions of
-- Slurm write "gres:" or "gres/" before them, and the job's own spelling is kept.
local function separate_gpus(list)
	local gpus, others = {}, {}
	for item in (list or ""):gmatch("[^,]+") do
		local prefix = item:match("^gres[:/]") or ""
		local words = split(item:sub(#prefix + 1):gsub("=", ":"), ":")
		if words[1] == "gpu" then
			local count = words[#words]:match("^%d+$") and table.remove(words) or "1"
			gpus[#gpus + 1] = { prefix = prefix, type = words[2], count = #words <= 2 and tonumber(count) }
		else
			others[#others + 1] = item
		end
	end
	return gpus, others
end

-- Returns the job's one GPU: its type, and the number of tasks that run on it.
function request.find_gpu(job)
	local tasks = math.max(given(job.num_tasks, slurm.NO_VAL) or 1, given(job.ntasks_per_node, slurm.NO_VAL16) or 1,
		given(job.ntasks_per_tres, slurm.NO_VAL16) or 1)
	local found, is_one = nil, (given(job.min_nodes, slurm.NO_VAL) or 1) <= 1
	for _, field in ipairs(GPU_FIELDS) do
		local gpus = separate_gpus(job[field])
		for _, gpu in ipairs(gpus) do
			local is_for_each_task = field == "tres_per_task" and tasks > 1
			is_one = is_one and gpu.count == 1 and gpu.type == gpus[1].type
			is_one = is_one and not is_for_each_task
			found = found and found.type and found or gpu
		end
	end
	if not (found and is_one) or (found.type and not found.type:match("^" .. common.NAME .. "$")) then
		skip("ask for one GPU on one node, with --gres=gpu:1 or --gpus=1")
	end
	if given(job.het_job_offset, slurm.NO_VAL) then
		skip("a quota is for one process, and the job is heterogeneous")
	end
	found.tasks = tasks
	return found
end

-- Refuses options that mean nothing without a whole GPU.
local function check_shareable(job)
	if job.shared == 0 then
		skip("a job with --exclusive shares no GPU")
	end
	-- Newer versions of Slurm add this binding to --gpus-per-task.
	local binding = (job.tres_bind or ""):gsub("^[%a/]*gpu:per_task:1$", "")
	local options = binding .. (job.tres_per_socket or "") .. (job.tres_freq or "")
	if given(job.ntasks_per_tres, slurm.NO_VAL16) or options:find("gpu", 1, true) then
		skip("leave out --gpu-bind, --gpu-freq, --gpus-per-socket and --ntasks-per-gpu, which need a whole GPU")
	end
end

-- Calls visit with the settings of each line of a file of Slurm's, by lower-case key.
local function read_conf(path, visit, state)
	local text = read_file(path)
		or skip("%s cannot be read, so DefCpuPerGPU and DefMemPerGPU are unknown: tell your administrator", path)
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

-- Returns the amount of --cpus-per-gpu or --mem-per-gpu, if the job has that option.
local function amount_per_gpu(list)
	local gpu = separate_gpus(list)[1]
	return gpu and gpu.count
end

-- Adds the fields that keep the CPUs and memory that come with a GPU, by the job's options or by
-- DefCpuPerGPU and DefMemPerGPU. Slurm gives none of them to shards.
local function keep_host_resources(job, tasks, partition, fields)
	local per_task = given(job.cpus_per_task, slurm.NO_VAL16)
	local least = given(job.pn_min_cpus, slurm.NO_VAL16) or 1
	local cpus = math.max(tasks * (per_task or 1), least)
	local per_gpu = amount_per_gpu(job.cpus_per_tres) or (not per_task and partition.defcpupergpu)
	if per_gpu and least > per_gpu then
		skip("--mincpus could give other CPUs with shards: use --cpus-per-task")
	end
	if per_gpu and per_gpu > tasks * (per_task or 1) then
		if per_gpu % tasks ~= 0 then
			skip("the GPU's %d CPUs cannot be divided among %d tasks: use --cpus-per-task", per_gpu, tasks)
		end
		cpus = per_gpu
		-- As sbatch fills them in for --cpus-per-task.
		fields.cpus_per_task = math.floor(cpus / tasks)
		fields.min_cpus, fields.pn_min_cpus = cpus, fields.cpus_per_task
	end
	local has_own_memory = job.min_mem_per_node or job.min_mem_per_cpu
	local memory = amount_per_gpu(job.mem_per_tres) or (not has_own_memory and partition.defmempergpu)
	if memory then
		if memory > math.min(partition.maxmempernode or math.huge, cpus * (partition.maxmempercpu or math.huge)) then
			skip("the memory per GPU is above the partition's limit: give --mem")
		end
		fields.pn_min_memory = memory
	end
	-- Shards and these amounts count for each node, and tasks could otherwise be spread over several.
	if tasks > 1 then
		fields.min_nodes, fields.max_nodes = 1, 1
	end
end

-- Returns the fields to change, so that the job gets gres in place of its GPU. conf is the path of slurm.conf.
function request.share(job, gpu, gres, conf, partition)
	check_shareable(job)
	local fields = {}
	keep_host_resources(job, gpu.tasks, read_partition(conf, partition), fields)
	for _, field in ipairs({ "tres_per_job", "tres_per_task", "cpus_per_tres", "mem_per_tres", "tres_bind" }) do
		local gpus, others = separate_gpus(job[field])
		fields[field] = #gpus > 0 and table.concat(others, ",") or nil -- Slurm takes an empty text for none
	end
	local _, per_node = separate_gpus(job.tres_per_node)
	per_node[#per_node + 1] = gpu.prefix .. gres
	fields.tres_per_node = table.concat(per_node, ",")
	return fields
end

-- Returns the job's variables under which srun would ask for a whole GPU, and the shell commands that hide them from
-- it. A plugin cannot unset a variable. The script itself can still read them.
function request.hide_from_steps(env)
	local names, commands = {}, {}
	for _, name in ipairs(STEP_VARIABLES) do
		local value = env[name]
		if value and (name:find("GPU") or value:find("gpu")) then
			names[name] = true
			commands[#commands + 1] = string.format("unset %s; %s=%s", name, name, value:match("^[%w_.,:/=-]*"))
		end
	end
	return names, commands
end

return request

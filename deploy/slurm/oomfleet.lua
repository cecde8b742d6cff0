-- Gives a batch job with one GPU and --comment=oomfleet:NAME:LENGTH (or FROM..TO) its share
-- of the card and its allocator cap. job_submit.lua calls it. For Lua 5.1 and later.
--
-- A job gets a share only if its cap will reach it. The plugin rejects no job: otherwise
-- the job stays as it was submitted, and sbatch prints what to change.
--
-- slurmctld holds its locks while this runs, so it only reads slurm.conf and the tables
-- that `fleetctl slurm table` wrote. Keep those on a local disk.
local oomfleet = {}

local FORMAT = "oomfleet-slurm-table/1"

-- The other parts lie beside this file. Without one of them, jobs must still be accepted.
local common, batch_script, edit, request, environment
local here = debug.getinfo(1, "S").source:match("^@(.*/)") or ""
local is_complete, why_incomplete = pcall(function()
	common = dofile(here .. "oomfleet_common.lua")
	batch_script = assert(loadfile(here .. "oomfleet_script.lua"))(common)
	edit = dofile(here .. "oomfleet_edit.lua")
	request = assert(loadfile(here .. "oomfleet_request.lua"))(common)
	environment = assert(loadfile(here .. "oomfleet_env.lua"))(common)
end)
if not is_complete then
	function oomfleet.submit(job)
		if (job.comment or ""):find("oomfleet:", 1, true) then
			slurm.log_user("oomfleet: job unchanged: %s: tell your administrator", tostring(why_incomplete))
		end
	end
	return oomfleet
end
local NAME, given, read_file, skip, split = common.NAME, common.given, common.read_file, common.skip, common.split

local function partitions_of(job, partitions)
	local list = job.partition
	for key, partition in pairs(partitions) do
		if not list and partition.flag_default == 1 then
			list = key
		end
	end
	local names = split(list or "", ",")
	for _, name in ipairs(names) do
		if not name:match("^" .. NAME .. "$") then
			skip("a quota is for one card model: name one partition")
		end
	end
	return names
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

local function parse_comment(comment)
	local name, lengths = comment:match("oomfleet:(" .. NAME .. "):(%S+)")
	local first, last = (lengths or ""):match("^(%d+)%.%.(%d+)$")
	first = first or (lengths or ""):match("^0*(%d+)$")
	if not first or last and tonumber(last) < tonumber(first) then
		skip("write --comment=oomfleet:NAME:LENGTH, like oomfleet:esmfold:384, or oomfleet:esmfold:60..384 for many inputs in one process")
	end
	return name, first, last
end

-- Returns the row with only the variables that are marked for use with the import hook.
-- The others are for older plugins, and an older table has no marked ones.
local function select_variables(row)
	local selected = { row[1], row[2] }
	for i = 3, #row do
		selected[#selected + 1] = row[i]:match("^OOMFLEET_HOOK_(.+)$")
	end
	return #selected > 2 and selected or row
end

-- Returns what the job would get in a partition: the row of its table, and the fields to change.
local function plan_for(job, gpu, partition, site)
	local name, length, range_end = parse_comment(job.comment)
	local path = site.folder .. "/" .. partition .. (gpu.type and "/" .. gpu.type or "") .. "/" .. name .. ".tsv"
	local row, head = look_up(path, length, range_end)
	local kind, count = row[1]:match("^(%a+):(%d+)$")
	local plan = { row = select_variables(row), settings = head[4], hook = given(head[5], ""), fields = {} }
	plan.gres = kind .. (gpu.type and ":" .. gpu.type or "") .. ":" .. count
	plan.is_share = kind ~= "gpu"
	if plan.is_share then
		plan.fields = request.share(job, gpu, plan.gres, site.conf, partition)
	end
	return plan
end

local function describe(plan)
	local fields = {}
	for field, value in pairs(plan.fields) do
		fields[#fields + 1] = field .. "=" .. value
	end
	table.sort(fields)
	return table.concat({ table.concat(plan.row, " "), table.concat(fields, " "), plan.hook }, " ")
end

-- Returns the plan that holds in each of the job's partitions.
local function choose_plan(job, gpu, partitions, site)
	local names = partitions_of(job, partitions)
	local plan = plan_for(job, gpu, names[1], site)
	for i = 2, #names do
		local has_plan, other = pcall(plan_for, job, gpu, names[i], site)
		if not has_plan or describe(other) ~= describe(plan) then
			skip("the quota for %s is not that for %s: name one partition", names[1], names[i])
		end
	end
	return plan
end

-- Returns the shell commands that must run first, so that the steps of a job with shards ask for no GPU.
local function prepare_steps(job, script)
	local kept, commands = request.hide_from_steps(job.environment)
	batch_script.check_needs_no_gpu(script, kept)
	if not (script.has_steps or script.calls_script) then
		return {}
	end
	if next(kept) and not script.is_shell then
		skip("%s would make srun ask for a whole GPU: submit with --gres=gpu:1, --mem and --cpus-per-task", next(kept))
	end
	return commands
end

local function apply(job, partitions, site)
	parse_comment(job.comment)
	if not job.script then
		skip("Slurm lets a plugin set the cap for sbatch only, not for srun or salloc")
	end
	local env, script, gpu = job.environment, batch_script.read(job.script), request.find_gpu(job)
	batch_script.check_one_process(script, gpu.tasks)
	local plan = choose_plan(job, gpu, partitions, site)
	environment.check_settings(env, script.commands, plan.settings)
	-- sbatch notes the options of Pyxis in this variable, also those of its command line.
	if job.container or env._SLURM_SPANK_OPTION_pyxis_container_image then
		skip("the cap does not reach into a container of sbatch (Pyxis): use Apptainer or Singularity")
	end
	local extended = batch_script.check_cap_arrives(script)
	local first_commands = plan.is_share and prepare_steps(job, script) or {}

	-- Nothing below refuses, so a job is changed wholly or not at all.
	environment.set(env, plan.row, plan.hook, script, extended)
	if script.has_container and script.is_shell then
		first_commands[#first_commands + 1] = environment.mount_token(env)
	end
	if plan.hook and script.is_shell then
		job.script = edit.keep_first_on_path(job.script, plan.hook)
	end
	job.script = edit.prepend(job.script, first_commands)
	for field, value in pairs(plan.fields) do
		job[field] = value
	end
	return "--gres=" .. plan.gres .. ", " .. plan.row[2]
end

-- Changes job_desc if its comment asks. folder holds the tables.
function oomfleet.submit(job, partitions, folder)
	if job.script then
		pcall(environment.forget_inherited, job.environment)
	end
	if not (job.comment or ""):find("oomfleet:", 1, true) then
		return
	end
	-- The caller is job_submit.lua, which lies beside slurm.conf.
	local beside = debug.getinfo(2, "S").source:match("^@(.*/)") or "/etc/slurm/"
	local site = { folder = folder, conf = os.getenv("SLURM_CONF") or beside .. "slurm.conf" }
	local ok, sentence = pcall(apply, job, partitions, site)
	slurm.log_user("oomfleet: %s%s", ok and "" or "job unchanged: ", tostring(sentence))
end

return oomfleet

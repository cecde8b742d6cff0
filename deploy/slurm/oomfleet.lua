-- Gives a batch job with one GPU and --comment=oomfleet:NAME:LENGTH (or FROM..TO) its share
-- of the card and its allocator cap. It may write --wckey instead of --comment, which workflow
-- tools set themselves. job_submit.lua calls it. For Lua 5.1 and later.
--
-- A job gets a share only if the plugin understands it: oomfleet_harmless.lua lists what it
-- may use. The plugin rejects no job. Any other stays as it was submitted, and sbatch prints
-- what to change.
--
-- slurmctld holds its locks while this runs, so it only reads slurm.conf and the tables
-- that `fleetctl slurm table` wrote. Keep those on a local disk.
local oomfleet = {}

-- The other parts lie beside this file.
local here = debug.getinfo(1, "S").source:match("^@(.*/)") or ""
local parts = {}
local function import(name)
	parts[name] = parts[name] or assert(loadfile(here .. "oomfleet_" .. name .. ".lua"))(import)
	return parts[name]
end

-- Returns the option in which a job asks and its text, or nothing. The key of such a job is removed, since a site that
-- accounts by keys would reject it.
local function take_request(job)
	local key = job.wckey or ""
	if key:find("^oomfleet:") then
		job.wckey = ""
		return { option = "--wckey", text = key }
	elseif (job.comment or ""):find("oomfleet:", 1, true) then
		return { option = "--comment", text = job.comment }
	end
end

-- Workflow tools hide what sbatch prints, so the answer to a key also stays with the job, where scontrol shows it.
local function answer(job, asked, sentence)
	slurm.log_user("oomfleet: %s", sentence)
	if asked.option == "--wckey" and (job.admin_comment or "") == "" then
		job.admin_comment = "oomfleet: " .. sentence:gsub("\noomfleet: ", "; ")
	end
end

-- Without one of them, jobs must still be accepted.
local is_complete, why_incomplete = pcall(function()
	for _, name in ipairs({ "script", "edit", "env", "request", "tables" }) do
		import(name)
	end
end)
if not is_complete then
	function oomfleet.submit(job)
		local asked = take_request(job)
		if asked then
			answer(job, asked, "job unchanged: " .. tostring(why_incomplete) .. ": tell your administrator")
		end
	end
	return oomfleet
end
local batch_script = import("script")
local common = import("common")
local edit = import("edit")
local environment = import("env")
local request = import("request")
local tables = import("tables")
local variables = import("variables")
local workflows = import("workflows")
local NAME, skip, split = common.NAME, common.skip, common.split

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

local function parse_question(asked)
	local name, lengths = asked.text:match("oomfleet:(" .. NAME .. "):(%S+)")
	local first, last = (lengths or ""):match("^(%d+)%.%.(%d+)$")
	first = first or (lengths or ""):match("^0*(%d+)$")
	if not first or last and tonumber(last) < tonumber(first) then
		skip("write %s=oomfleet:NAME:LENGTH, like oomfleet:esmfold:384, "
			.. "or oomfleet:esmfold:60..384 for many inputs in one process", asked.option)
	end
	return { option = asked.option, name = name, first = first, last = last }
end

-- Returns what the job would get in a partition: the row of its table, and the fields to change.
local function plan_for(job, question, gpu, partition, site)
	local folder = site.folder .. "/" .. partition .. (gpu.type and "/" .. gpu.type or "")
	local plan = tables.look_up(folder, question)
	local kind, count = plan.gres:match("^(%a+):(%d+)$")
	plan.gres = kind .. (gpu.type and ":" .. gpu.type or "") .. ":" .. count
	plan.is_share = kind ~= "gpu"
	plan.fields = plan.is_share and request.share(job, gpu, plan.gres, site.conf, partition) or {}
	plan.others = tables.list_others(folder, question, plan.workload)
	return plan
end

local function describe(plan)
	local fields = {}
	for field, value in pairs(plan.fields) do
		fields[#fields + 1] = field .. "=" .. value
	end
	table.sort(fields)
	local row = plan.gres .. " " .. plan.sentence .. " " .. table.concat(plan.variables, " ")
	return table.concat({ row, table.concat(fields, " "), plan.hook }, " ")
end

-- Returns the plan that holds in each of the job's partitions.
local function choose_plan(job, question, gpu, partitions, site)
	local names = partitions_of(job, partitions)
	local plan = plan_for(job, question, gpu, names[1], site)
	for i = 2, #names do
		local has_plan, other = pcall(plan_for, job, question, gpu, names[i], site)
		if not has_plan or describe(other) ~= describe(plan) then
			skip("the quota for %s is not that for %s: name one partition", names[1], names[i])
		end
	end
	return plan
end

-- Refuses a job with an option of one of Slurm's own plugins, such as Pyxis, since none is known to be harmless.
-- Slurm names those that sbatch was given. Their lines in the script are read too, for a sbatch that lacks the plugin.
local function check_plugin_options(job)
	local option = job.container and "--container"
	for _, entry in pairs(job.spank_job_env or {}) do
		local name = entry:match("SPANK_OPTION_[^_]+_([%w_]+)")
		option = option or name and "--" .. name:gsub("_", "-")
	end
	for line in job.script:gmatch("\n#SBATCH([^\n#]*)") do
		option = option or common.match_any(line, { "%s(%-%-container[%w-]*)", "%s(%-%-environment)" })
	end
	if option then
		skip("sbatch %s is not among the options that are known to keep the cap: leave it out", option)
	end
end

-- Returns the shell commands that must run first, so that the steps of a job with shards ask for no GPU.
local function prepare_steps(job, script)
	local kept, commands = request.hide_from_steps(job.environment)
	batch_script.check_counts_no_gpus(script, kept)
	workflows.check_steps(job, script)
	return script.has_steps and commands or {}
end

-- Has the job's last line name the other tables, if it dies at its cap.
local function add_others_to_description(plan)
	-- A container evaluates the variable as a shell would, and OOMFLEET_SET divides at semicolons.
	local choices = table.concat(plan.others, ", or "):gsub('[%c"$;\\`]', " ")
	for i, variable in ipairs(plan.variables) do
		local rest = variable:match("^OOMFLEET_JOB={(.*)")
		if rest and choices ~= "" then
			plan.variables[i] = 'OOMFLEET_JOB={"alternatives":"' .. choices .. '",' .. rest
		end
	end
end

local function apply(job, asked, partitions, site)
	local question = parse_question(asked)
	if not job.script then
		skip("Slurm lets a plugin set the cap for sbatch only, not for srun or salloc")
	end
	local env = job.environment
	local gpu = request.find_gpu(job)
	local plan = choose_plan(job, question, gpu, partitions, site)
	check_plugin_options(job)
	variables.check_environment(env, plan)
	local script = batch_script.read(job, gpu.tasks, plan)
	if environment.loads_profile(env) and not script.is_shell then
		skip("the plugin would hide the PYTHONPATH of your profile: use --export=ALL, or start Python from bash")
	end
	local first_commands = plan.is_share and prepare_steps(job, script) or {}
	local text = job.script
	if script.is_shell then
		local put_first = plan.hook and environment.command_to_put_first(plan.hook) or ":"
		text = edit.add_commands(script.survey, put_first)
	end

	-- Nothing below refuses, so a job is changed wholly or not at all.
	add_others_to_description(plan)
	environment.set(env, plan, script, first_commands)
	job.script = text
	for field, value in pairs(plan.fields) do
		job[field] = value
	end
	local lines = { "--gres=" .. plan.gres .. ", " .. plan.sentence }
	for _, other in ipairs(plan.others) do
		lines[#lines + 1] = "if your job differs, use " .. other
	end
	return table.concat(lines, "\noomfleet: ")
end

-- Changes job_desc if it asks. folder holds the tables.
function oomfleet.submit(job, partitions, folder)
	if job.script then
		pcall(environment.forget_inherited, job.environment)
	end
	local asked = take_request(job)
	if not asked then
		return
	end
	-- The caller is job_submit.lua, which lies beside slurm.conf.
	local beside = debug.getinfo(2, "S").source:match("^@(.*/)") or "/etc/slurm/"
	local site = { folder = folder, conf = os.getenv("SLURM_CONF") or beside .. "slurm.conf" }
	local ok, sentence = pcall(apply, job, asked, partitions, site)
	answer(job, asked, (ok and "" or "job unchanged: ") .. tostring(sentence))
end

return oomfleet

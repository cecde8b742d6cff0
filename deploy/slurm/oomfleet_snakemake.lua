-- Refuses a job of Snakemake's Slurm executor that would lose its cap or fail with a share. Such a job's script only
-- starts Snakemake again, which then calls srun and the rule's command. Its arguments show how it will do that.
local import = ...
local common = import("common")
local skip = common.skip
local snakemake = {}

local BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"
local KEEPS_PATH = "--conda-not-block-search-path-envvars"

local function is_job(code)
	return code:find("%s%-%-executor[%s='\"]+slurm%-jobstep") ~= nil
end

local function decode_base64(text)
	local bytes = {}
	local value = 0
	local bits = 0
	for digit in text:gmatch("[%w+/]") do
		value = value * 64 + BASE64:find(digit, 1, true) - 1
		bits = bits + 6
		if bits >= 8 then
			bits = bits - 8
			bytes[#bytes + 1] = string.char(math.floor(value / 2 ^ bits))
			value = value % 2 ^ bits
		end
	end
	return table.concat(bytes)
end

-- Checks a script's code. Returns the command with which Snakemake would start a container, if it has options for one.
function snakemake.check(code)
	if not is_job(code) then
		return nil
	end
	if code:find("--local-groupid", 1, true) then
		skip("a share is for one process, and Snakemake runs a group's jobs side by side: take the rule out of its group")
	end
	local methods = code:match("%-%-deployment%-method([%s%a'\"]*)") or ""
	if methods:find("conda", 1, true) and not code:find(KEEPS_PATH, 1, true) then
		skip("Snakemake removes PYTHONPATH, which loads the cap, for a conda environment: give it %s", KEEPS_PATH)
	end
	if not code:find("--apptainer-args", 1, true) then
		return nil
	end
	local options = code:match("%-%-apptainer%-args[%s'\"]+base64//([%w+/]*)")
	if not options then
		skip("the plugin cannot read Snakemake's --apptainer-args: upgrade Snakemake, or leave them out")
	end
	return "apptainer exec " .. decode_base64(options) .. " image.sif"
end

-- Refuses the resources that Snakemake repeats to srun, where they would need a whole GPU.
function snakemake.check_steps(job, code)
	if not is_job(code) then
		return
	end
	if (job.tres_per_job or ""):find("gpu", 1, true) then
		skip("Snakemake would ask srun for a whole GPU: give the rule gres=\"gpu:1\" instead of gpu=1")
	end
	if (job.cpus_per_tres or ""):find("gpu", 1, true) then
		skip("Snakemake would give srun --cpus-per-gpu, which needs a whole GPU: use threads instead of cpus_per_gpu")
	end
end

return snakemake

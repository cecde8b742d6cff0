-- Goes beside slurm.conf, which says JobSubmitPlugins=lua. If you have a job_submit.lua
-- already, add the two lines that name oomfleet to it, the call after your own rules.
local oomfleet = dofile("/etc/slurm/oomfleet.lua")

function slurm_job_submit(job_desc, part_list, submit_uid)
	oomfleet.submit(job_desc, part_list, "/etc/slurm/oomfleet")
	return slurm.SUCCESS
end

function slurm_job_modify(job_desc, job_rec, part_list, modify_uid)
	return slurm.SUCCESS
end

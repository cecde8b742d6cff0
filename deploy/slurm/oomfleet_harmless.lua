-- The options and variables that a job with a share may use. Under these, the cap reaches the job, and what the plugin
-- adds breaks nothing. A job with any other keeps its whole GPU, so a new option is safe until somebody lists it here.
--
-- The names are from the sources of Slurm (src/common/slurm_opt.c, src/srun/opt.c), Apptainer and Singularity
-- (cmd/internal/cli/action_flags.go) and Pyxis (args.c).
local import = ...
local common = import("common")
local harmless = {}

-- Reads a list of options. "name,n=" is --name or -n, with a value. With "?", a value may be attached to it.
local function options(text)
	local by_spelling = {}
	for entry in text:gmatch("%S+") do
		local name, letter, mark = entry:match("^([%w_-]+),?(%a?)([=?]?)$")
		local option = { name = name, needs_value = mark == "=", may_have_value = mark ~= "" }
		by_spelling["--" .. name] = option
		if letter ~= "" then
			by_spelling["-" .. letter] = option
		end
	end
	return by_spelling
end

-- The values of --export, --jobid, --ntasks and --ntasks-per-node are checked too.
harmless.SRUN = options([[
	export= jobid= ntasks,n= ntasks-per-node= tasks-per-node= nodes,N= nodelist,w= exact exclusive? overlap?
	cpus-per-task,c= cpu-bind= cpu_bind= cpu-freq= threads-per-core= hint= distribution,m=
	mem= mem-per-cpu= mem-bind= mpi= time,t= wait,W= kill-on-bad-exit,K? chdir,D=
	job-name,J= account,A= partition,p= qos,q=
	input,i= output,o= error,e= open-mode= label,l unbuffered,u quiet,Q verbose,v
]])

-- These stand before a command of Apptainer or Singularity.
harmless.CONTAINER_PROGRAM = options("debug,d nocolor quiet,q silent,s verbose,v version help,h")

-- These commands start a container, and the others leave its variables and mounts alone.
harmless.CONTAINER_STARTS = common.set_of("exec run shell")
harmless.CONTAINER_OTHER_COMMANDS = common.set_of("cache help inspect pull run-help version")

-- The variables in --env are checked too.
harmless.CONTAINER = options([[
	nv rocm env= cleanenv,e contain,c containall,C app=
	bind,B= mount= no-mount= home,H= no-home pwd= cwd= workdir,W= overlay,o= writable-tmpfs
	fakeroot,f userns,u pid,p ipc,i uts no-init no-privs no-umask disable-cache unsquash
]])

-- Follows APPTAINER_ or SINGULARITY_. The plugin must see --cleanenv and --containall on the command, and it sets
-- MOUNT itself, so those are missing.
harmless.CONTAINER_VARIABLES = common.set_of([[
	NV ROCM CONTAIN APP APPNAME BIND BINDPATH NO_MOUNT HOME NO_HOME PWD TARGET_PWD CWD TARGET_CWD WORKDIR
	OVERLAY OVERLAYIMAGE WRITABLE_TMPFS FAKEROOT USERNS DISABLE_CACHE SHELL
	CACHEDIR LOCALCACHEDIR TMPDIR PULLDIR PULLFOLDER DOCKER_USERNAME DOCKER_PASSWORD
	DEBUG MESSAGELEVEL NOCOLOR QUIET SILENT VERBOSE
]])

-- Follows SLURM_ or SRUN_. The value of EXPORT_ENV is checked too.
harmless.STEP_VARIABLES = common.set_of([[
	EXPORT_ENV CPUS_PER_TASK CPU_BIND CPU_FREQ_REQ HINT DISTRIBUTION MEM_BIND MPI_TYPE EXACT OVERLAP
	KILL_BAD_EXIT LABELIO UNBUFFEREDIO DEBUG CONF ACCOUNT JOB_NAME
	ARRAY_JOB_ID ARRAY_TASK_ID SUBMIT_DIR TMPDIR
]])

-- Slurm lets a plugin ask a job's environment for a name, but not list it. So these are all other variables that the
-- sources read. A script's own assignments need no such list.
local OTHER_CONTAINER_VARIABLES = [[
	ADD_CAPS ALLOW_SETUID APPLY_CGROUPS BLKIO_WEIGHT BLKIO_WEIGHT_DEVICE BOOT CLEANENV COMPAT COMPAT32 CONFIG_FILE
	CONTAINALL CONTAINLIBS CPUSET_CPUS CPUSET_MEMS CPU_SHARES DMTCP_LAUNCH DMTCP_RESTART DNS DROP_CAPS ENV_FILE FUSESPEC
	HOSTNAME IGNORE_FAKEROOT_COMMAND IGNORE_SUBUID IGNORE_USERNS INTEL_HPU IPC KEEP_PRIVS MEMORY MEMORY_RESERVATION
	MEMORY_SWAP NET NETNS_PATH NETWORK NETWORK_ARGS NOENV NOSHIMINIT NO_COMPAT NO_EVAL NO_NV NO_OCI NO_PID NO_PRIVS
	NO_ROCM NO_SETGROUPS NO_UMASK NVCCLI NV_OFF OCI OOM_KILL_DISABLE PID PIDS_LIMIT PROOT ROCM_OFF RUNSCRIPT_TIMEOUT
	SCRATCH SCRATCHDIR SECURITY SHARENS SIF_FUSE UNDERLAY UNSHARE_IPC UNSHARE_NET UNSHARE_PID UNSHARE_USERNS UNSHARE_UTS
	UNSQUASH UTS WRITABLE
]]
-- Of srun's, those are missing that stand for an option of sbatch too, which the plugin sees in the job's request.
harmless.OTHER_VARIABLES = common.set_of([[
	SLURM_BCAST SLURM_EPILOG SLURM_EXTERNAL_LAUNCHER SLURM_PROLOG SLURM_SRUN_MULTI SLURM_TASK_EPILOG SLURM_TASK_PROLOG
	SRUN_CONTAINER SRUN_CONTAINER_ID SRUN_RUNTIME PYXIS_CONTAINER_IMAGE PYXIS_CONTAINER_NAME
	_SLURM_SPANK_OPTION_pyxis_container_image _SLURM_SPANK_OPTION_pyxis_container_name
]] .. OTHER_CONTAINER_VARIABLES:gsub("%S+", "APPTAINER_%0 SINGULARITY_%0"))

-- Reports whether a script may set a variable. is_read says that the script reads it too, so that a name such as
-- SINGULARITY_IMAGE is its own.
function harmless.allows_variable(name, is_read)
	local program, rest = name:match("^_?(%u+)_(.+)$")
	local is_own = is_read and not harmless.OTHER_VARIABLES[name]
	if program == "APPTAINER" or program == "SINGULARITY" then
		return harmless.CONTAINER_VARIABLES[rest] or (is_own and rest ~= "MOUNT")
	elseif program == "SRUN" then
		return harmless.STEP_VARIABLES[rest] or is_own
	elseif program == "SLURM" then
		return harmless.STEP_VARIABLES[rest]
	end
	return program ~= "PYXIS"
end

return harmless

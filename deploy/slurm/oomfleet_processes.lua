-- Refuses a script that plainly runs several programs at once, with & or in a pipeline. Each would take the whole cap.
-- What a script does not show, the hook notices when the job runs.
local import = ...
local common = import("common")
local processes = {}

local summarize_list

local function refuse(operator)
	common.skip("a share is for one process, and the script starts several with %s: submit each as a job", operator)
end

-- A summary says of some statements whether they start a main program (is_main) or any that may use the GPU (is_work),
-- and whether they leave such a one running (leaves_main, leaves_work).
local function add(summary, other)
	for _, field in ipairs({ "is_main", "is_work", "leaves_main", "leaves_work" }) do
		summary[field] = summary[field] or other[field]
	end
end

local function summarize_statement(statement, is_in_loop)
	local summary = {}
	for _, command in ipairs(statement.commands) do
		add(summary, command)
		for _, script in ipairs(command.scripts) do
			add(summary, summarize_list(script, is_in_loop))
		end
	end
	if statement.body then
		local body = summarize_list(statement.body, is_in_loop or statement.is_loop)
		if statement.is_loop and body.leaves_work then
			refuse("& in a loop")
		end
		-- A block of other programs is most often a monitor, unless a loop starts it.
		body.is_work = body.is_main or (body.is_work and is_in_loop)
		add(summary, body)
	end
	return summary
end

-- Reads the statements that &&, || and | join, from a position on. Returns their summary and the position of the last.
local function summarize_chain(statements, at, is_in_loop)
	local chain = {}
	local pipes_main = false
	while true do
		local summary = summarize_statement(statements[at], is_in_loop)
		if summary.is_main and pipes_main then
			refuse("|")
		end
		add(chain, summary)
		local ending = statements[at].ending
		pipes_main = ending == "|" and (pipes_main or summary.is_main)
		if ending == ";" or ending == "&" or not statements[at + 1] then
			return chain, at
		end
		at = at + 1
	end
end

local function waits_for_all(statement)
	local words = statement.commands[1].words
	return words[1] == "wait" and words[2] ~= "-n"
end

function summarize_list(statements, is_in_loop)
	local all = {}
	local at = 1
	while statements[at] do
		local chain, last = summarize_chain(statements, at, is_in_loop)
		if statements[last].ending == "&" then
			add(chain, { leaves_main = chain.is_main, leaves_work = chain.is_work })
		end
		if (all.leaves_main and chain.is_main) or (all.leaves_work and chain.leaves_work) then
			refuse("&")
		end
		add(all, chain)
		if waits_for_all(statements[at]) then
			all.leaves_main = false
			all.leaves_work = false
		end
		at = last + 1
	end
	return all
end

-- Checks statements whose commands oomfleet_command.lua has read.
function processes.check(statements)
	summarize_list(statements, false)
end

return processes

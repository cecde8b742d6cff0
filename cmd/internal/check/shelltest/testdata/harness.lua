-- Calls the plugin for the tests. It is given the plugin's folder, and returns its functions.
local folder = ...

-- gopher-lua names a file's source without the @, so the plugin does not find its own folder.
local load_path = loadfile
rawset(_G, "loadfile", function(path)
	return load_path(path:find("/") and path or folder .. "/" .. path)
end)

local parts = {}
local function import(name)
	parts[name] = parts[name] or assert(loadfile("oomfleet_" .. name .. ".lua"))(import)
	return parts[name]
end
local shell = import("shell")
local harness = {}

local list_commands

local function list_substitutions(words, around, lines)
	for _, word in ipairs(words) do
		for _, part in ipairs(word.parts or {}) do
			list_commands(part.body or {}, around, lines)
			list_substitutions(part.elements or { part.operand }, around, lines)
		end
	end
end

-- Returns a word without its quotes, and with a question mark for each expansion.
local function spell(word)
	local texts = {}
	for i, part in ipairs(word.parts) do
		texts[i] = part.text or "?"
	end
	return table.concat(texts)
end

local function describe_command(statement, around)
	local words = {}
	for _, word in ipairs(statement.words) do
		if #words > 0 or not word.source:find("^[%a_][%w_]*%+?=") then
			words[#words + 1] = spell(word)
		end
	end
	return words[1] == "run" and around .. "<" .. table.concat(words, "><") .. "> " .. statement.ending or nil
end

-- Adds a line for each command that is called run: the blocks around it, its words, and the operator after it.
function list_commands(statements, around, lines)
	for _, statement in ipairs(statements) do
		lines[#lines + 1] = describe_command(statement, around)
		for _, words in ipairs({ statement.words, statement.inputs, statement.extras }) do
			list_substitutions(words, around, lines)
		end

		local inner = around .. (statement.is_function and "function " or "") .. (statement.is_loop and "loop " or "")
		list_commands(statement.body or {}, inner .. (statement.ending == "&" and "background " or ""), lines)
	end
end

-- The plugin edits a script at these positions.
local function check_positions(statements, text)
	for _, statement in ipairs(statements) do
		for _, word in ipairs(statement.words) do
			assert(text:sub(word.first, word.last) == word.source, "a word is not at its place")
			assert(statement.first <= word.first and word.last <= statement.last, "a word is outside its statement")
		end
		check_positions(statement.body or {}, text)
	end
end

-- Returns the commands of a script, each ended by a zero byte, or else the parser's error.
function harness.parse(text)
	local is_readable, statements = pcall(shell.parse, text)
	if not is_readable then
		return "error: " .. tostring(statements)
	end
	check_positions(statements, text .. "\n")

	local lines = {}
	list_commands(statements, "", lines)
	lines[#lines + 1] = ""
	return table.concat(lines, "\0")
end

-- Submits a script that asks for the table "job" at length 1. Returns the job's GPUs, whether its script and its
-- variables are as they were, and what its user is told.
function harness.submit(text, tables)
	_G.slurm = { NO_VAL = 4294967294, NO_VAL16 = 65534 }
	function _G.slurm.log_user(_, sentence)
		harness.told = sentence
	end
	harness.plugin = harness.plugin or dofile(folder .. "/oomfleet.lua")

	local job = {
		comment = "oomfleet:job:1", partition = "gpu", tres_per_node = "gres/gpu:1", script = text, environment = {},
	}
	harness.told = nil
	harness.plugin.submit(job, {}, tables)
	local is_same = job.script == text and next(job.environment) == nil
	return job.tres_per_node .. (is_same and " same " or " edited ") .. harness.told
end

-- Has string.find and string.match call spend with the number of bytes that they go through.
function harness.count_searches(spend)
	for _, name in ipairs({ "find", "match" }) do
		local search, find = string[name], harness.find or string.find
		harness.find = find
		rawset(string, name, function(text, pattern, from, plain)
			local _, last = find(text, pattern, from, plain)
			local stops_early = pattern:sub(1, 1) == "^" and not find(pattern, "%b", 1, true)
			spend((last or (stops_early and 0 or #text)) - (from or 1))
			return search(text, pattern, from or 1, plain)
		end)
	end
end

return harness

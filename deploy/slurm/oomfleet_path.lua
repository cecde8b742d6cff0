-- The rule for PYTHONPATH. A job with a share must behave as it does without the plugin, although the hook's folder is
-- on its path, and each Python must find that folder. So a script may only
--   - extend the variable, with an assignment or export,
--   - test it or give it a default, where the plugin can take the folder out meanwhile,
--   - print it to the job's output,
--   - run a loader such as source, where the plugin can put the folder back afterwards.
-- Any other mention of the variable, and any other loader, keeps the job on a whole GPU.
local import = ...
local common = import("common")
local expand = import("expand")
local match_any, set_of = common.match_any, common.set_of
local path = {}

-- Stands for a backslash that an outer shell removes, so that positions in an inner script stay as they are.
path.FILLER = "\4"

-- These run files that the plugin cannot read, in the script's own shell. Such a file may replace PYTHONPATH, or put
-- another sitecustomize.py in front, as EasyBuild's modules for Python do.
local LOADERS = {
	"^source ", "^%. ", "^module %S", "^ml %S", "^spack load ", "^spack env ", "^eval %$%(", "^eval `", "^export [$`]",
	"^%a*conda activate", "^%a*mamba activate", "^%a*conda deactivate", "^%a*mamba deactivate",
}
-- These may stand before a command that still runs in the script's own shell.
local PREFIXES = set_of("builtin command -p --")
local NAMES = set_of("PYTHONPATH APPTAINERENV_PYTHONPATH SINGULARITYENV_PYTHONPATH")
-- Assignments follow these words.
local TAKES_ASSIGNMENTS = set_of("env --env --export")
local TESTS = set_of(": [ test")
local PRINTERS = set_of("cat echo printenv printf")
local FILTERS = set_of("cat sed sort tr")
-- These find a folder for the path, and start no Python.
local FOLDER_TOOLS = set_of("cd dirname echo git pwd readlink realpath")

-- Returns a word as it was written, without its quotes.
local function spelling(word)
	return (word.source:gsub("[\"'" .. path.FILLER .. "]", ""))
end

local function program_of(statement)
	return statement.words[1] and statement.words[1].source
end

function path.is_named_in(text)
	for name in text:gmatch("[%w_]+") do
		if NAMES[name] then
			return true
		end
	end
	return false
end

local function is_loader(words, prefixes)
	local at = 1
	while words[at] and (prefixes[words[at]] or expand.read_assignment(words[at])) do
		at = at + 1
	end
	local argument = words[at + 1] or ""
	local is_unknown = argument:find("^\1") and not expand.is_python(argument)
	local start = (words[at] or "") .. " " .. expand.show(argument) .. " "
	if is_unknown and words[at] == "eval" then
		return not start:find("^eval %$OOMFLEET_") -- those are the plugin's, in a script that submits itself
	end
	return match_any(start, LOADERS) ~= nil
end

-- Reports whether a statement is a loader as it is written.
function path.is_plain_loader(statement)
	local words = {}
	for i, word in ipairs(statement.words) do
		words[i] = spelling(word)
	end
	return #words > 1 and is_loader(words, {})
end

-- Reports whether a statement only sets variables, among them PYTHONPATH or its form for containers.
function path.is_assignment(statement)
	local is_export = program_of(statement) == "export"
	local is_found = false
	for _, word in ipairs(statement.words) do
		local name = expand.read_assignment(is_export and spelling(word) or word.source)
		if not (name or is_export) then
			return false
		end
		is_found = is_found or NAMES[name] == true
	end
	return is_found
end

-- Reports whether a statement only looks at PYTHONPATH or gives it a default, as [ -z "$PYTHONPATH" ] does.
function path.is_test(statement)
	local words = statement.words
	local is_whole_condition = program_of(statement) == "[[" and words[#words].source == "]]"
	for _, word in ipairs((TESTS[program_of(statement)] or is_whole_condition) and words or {}) do
		if path.is_named_in(word.source) then
			return true
		end
	end
	return false
end

-- Reports whether a command in one of the words, as in $( ), may start Python.
function path.may_start_python(words)
	for _, word in ipairs(words) do
		for _, part in ipairs(word.parts) do
			if path.may_start_python(part.elements or { part.operand }) then
				return true
			end
			for _, statement in ipairs(part.body or {}) do
				if not FOLDER_TOOLS[program_of(statement)] or path.may_start_python(statement.words) then
					return true
				end
			end
		end
	end
	return false
end

-- Returns the set of the statements in a list whose output only goes where that of the whole list goes.
-- That of a function goes wherever its caller wants.
function path.find_direct_output(statements)
	local found = {}
	for i = #statements, 1, -1 do
		local statement, following = statements[i], statements[i + 1]
		local is_filtered = found[following] and FILTERS[program_of(following)]
		local is_diverted = statement.writes_file or statement.is_function
		found[statement] = not is_diverted and (statement.ending ~= "|" or is_filtered)
	end
	return found
end

-- Reports whether a statement does nothing but print.
function path.is_printer(statement)
	local program = program_of(statement)
	local option = statement.words[2] and statement.words[2].source or ""
	local sets_variable = program == "printf" and option:find("^%-v")
	local is_condition = program == "printenv" and statement.is_condition
	return PRINTERS[program] and not sets_variable and not is_condition
end

-- Returns a text without the expansions that only yield a variable's value. While the hook is withdrawn, a default is
-- fine too, if it does not tell an empty path from one that is not set.
local function without_plain_reads(text, is_withdrawn)
	text = text:gsub("%${([%w_]+):?%-?}", "$%1 "):gsub("%${([%w_]+):%+:?%$%1 ?:?}", " ")
	if is_withdrawn then
		text = text:gsub("%${PYTHONPATH:[-=+?]", " ")
	end
	return (text:gsub("%$[%w_]+", " "))
end

-- Reports whether a word that names the variable keeps the rule. takes_assignment says that one is expected there.
local function is_allowed(word, role, takes_assignment)
	for _, part in ipairs(word.parts) do
		if part.body and path.is_named_in(part.source) then
			return false
		end
	end
	local text = spelling(word)
	if role.is_shown then
		return not text:find("%${[%u_]*PYTHONPATH:?[=?]") -- these set the variable, or end the script
	elseif role.is_test then
		return not text:find("ENV_PYTHONPATH") and not path.is_named_in(without_plain_reads(text, true))
	end
	local is_option = match_any(text, { "^%-%-env=", "^%-%-export=" })
	local sets_path = false
	-- oomfleet_variables.lua checks that each of these values keeps the path.
	local rest = ("," .. text:gsub("^%-%-%l+=", "")):gsub(",([%w_]+)%+?=", function(name)
		sets_path = sets_path or NAMES[name]
		return ","
	end)
	local is_extension = sets_path and (takes_assignment or is_option)
	return is_extension and not path.is_named_in(without_plain_reads(rest, role.is_withdrawn))
end

-- Reports whether a statement names the variable against the rule. role has
--   is_withdrawn  whether the hook is off the path while the statement's words are expanded
--   is_test       whether it is, and the statement is a test
--   is_shown      whether the statement only prints to the job's output
--   scripts       the set of the words that are checked as scripts of their own
function path.breaks_rule(statement, role)
	local takes_assignment = true
	for _, word in ipairs(statement.words) do
		local is_exported = program_of(statement) == "export" and takes_assignment and NAMES[spelling(word)]
		local needs_check = path.is_named_in(word.source) and not role.scripts[word] and not is_exported
		if needs_check and not is_allowed(word, role, takes_assignment) then
			return true
		end
		local is_in_list = program_of(statement) == "export" or expand.read_assignment(spelling(word))
		local continues_list = takes_assignment and is_in_list and not word.source:find("^%-")
		takes_assignment = continues_list or TAKES_ASSIGNMENTS[expand.base_name(word.source)]
	end
	for _, words in ipairs({ statement.inputs, statement.extras }) do
		for _, word in ipairs(words) do
			local needs_check = path.is_named_in(word.source) and not role.scripts[word]
			if needs_check and not (role.is_shown and word.is_document and is_allowed(word, role)) then
				return true
			end
		end
	end
	return false
end

function path.refuse_mention(text)
	common.skip("the plugin adds to PYTHONPATH, and cannot follow its use in %s: "
		.. "leave that out, or write export PYTHONPATH=yours:$PYTHONPATH on a line of its own", expand.show(text))
end

-- Refuses a loader that the plugin has not wrapped, in statements of oomfleet_expand.lua.
function path.check_loaders(statements)
	local is_whole_subshell = statements.is_substitution and #statements == 1
	for _, statement in ipairs(statements) do
		local has_own_shell = is_whole_subshell or statement.ending == "&" or statement.ending == "|"
		for _, command in ipairs(statement.commands) do
			if not statement.is_marked and not has_own_shell and is_loader(command.words, PREFIXES) then
				common.skip("%s may replace PYTHONPATH where the plugin cannot put the cap back: "
					.. "write it plainly, on a line of its own", expand.show(table.concat(command.words, " ")))
			end
			local only_prints = statement.is_marked and PRINTERS[command.words[1]]
			for _, script in ipairs(command.scripts) do
				if script.is_substitution or not only_prints then
					path.check_loaders(script)
				end
			end
		end
		path.check_loaders(statement.body or {})
	end
end

return path

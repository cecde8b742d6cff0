-- Adds commands to a job's shell script. They share the script's own lines, so that line numbers stay.
--
-- They evaluate variables that oomfleet_env.lua sets. So a job that submits its own script again carries no old code.
local import = ...
local expand = import("expand")
local path = import("path")
local shell = import("shell")
local edit = {}

-- Matches the command that puts the hook first, which an inner script has if its job submits the script again.
local OWN_COMMAND = "case " .. path.FILLER .. "?%${PYTHONPATH%-}: in [^:]*:%*%) ;; "
	.. "%*%) PYTHONPATH=[^:]*:%+:[^:;]*;; esac"

local function evaluate(variable)
	return 'eval "${' .. variable .. '-}"'
end

-- Returns where in a word the script for an inner shell is, and which characters are special to the outer shell there.
local function find_inner_script(word)
	if word.is_document then
		return { word = word, first = word.first, last = word.last, special = word.is_expanded and "[$`\\]" }
	end
	local span = { word = word, first = word.first + 1, last = word.last - 1 }
	if word.source:find("^'[^']*'$") then
		return span
	end
	span.special = '[$`\\"]'
	return word.source:gsub("\\.", ""):gsub("%$%b()", ""):find('^"[^"]*"$') and span or nil
end

local function list_inner_scripts(statement)
	local spans = {}
	local follows_shell = false
	for i, word in ipairs(statement.words) do
		if follows_shell and statement.words[i - 1].source:find("^%-%a*c$") then
			spans[#spans + 1] = find_inner_script(word)
		end
		follows_shell = follows_shell or expand.is_shell(word.source)
	end
	for _, input in ipairs(follows_shell and statement.inputs or {}) do
		spans[#spans + 1] = find_inner_script(input)
	end
	return spans
end

-- Returns the statements of an inner script, or nil if they cannot be read.
local function parse_inner_script(text, span)
	text = text:sub(span.first, span.last)
	if span.special then
		text = text:gsub("\\(" .. span.special .. ")", path.FILLER .. "%1")
	end
	text = text:gsub(OWN_COMMAND, function(command)
		return ":" .. (" "):rep(#command - 1)
	end)
	local is_readable, statements = pcall(shell.parse, text)
	return is_readable and statements or nil
end

-- Decides what the plugin does around a statement, and returns that as a role for oomfleet_path.lua.
local function choose_role(statement, place, reaches_output)
	local role = { scripts = {}, is_shown = reaches_output and path.is_printer(statement) }
	if statement.ending == "&" or statement.ending == "|" then
		return role -- it has a shell of its own
	elseif path.is_plain_loader(statement) then
		role.is_wrapped = true -- it may start Python, so it keeps the hook
	elseif path.is_assignment(statement) or path.is_test(statement) then
		role.is_wrapped = true
		role.withdraws = not path.may_start_python(statement.words)
		-- An outer shell expands the variable before the inner one can withdraw the hook.
		role.is_withdrawn = role.withdraws and not place.special
		role.is_test = role.is_withdrawn and path.is_test(statement)
	end
	return role
end

-- Adds to a survey what it finds in some statements. place says how their text lies within the whole script.
local function visit(statements, place, reaches_output, survey)
	local has_direct_output = path.find_direct_output(statements)
	for _, statement in ipairs(statements) do
		local is_output_seen = reaches_output and has_direct_output[statement]
		local role = choose_role(statement, place, is_output_seen)
		if role.is_wrapped or role.is_shown then
			table.insert(survey.handled, { statement = statement, place = place, role = role })
		end
		for _, span in ipairs(place.offset == 0 and list_inner_scripts(statement) or {}) do
			local inner = parse_inner_script(survey.text, span)
			role.scripts[span.word] = inner ~= nil
			visit(inner or {}, { offset = span.first - 1, special = span.special }, is_output_seen, survey)
		end
		if not survey.forbidden and path.breaks_rule(statement, role) then
			survey.forbidden = survey.text:sub(place.offset + statement.first, place.offset + statement.last)
		end
		visit(statement.body or {}, place, is_output_seen, survey)
	end
end

-- Reads a shell script, and returns
--   text       the script
--   handled    the statements that the plugin wraps, and those that only print
--   forbidden  the text of the first statement, if any, that names PYTHONPATH against the rule of oomfleet_path.lua
function edit.survey(text)
	local survey = { text = text, handled = {} }
	visit(shell.parse(text), { offset = 0 }, true, survey)
	return survey
end

-- Returns a text with other texts put in before some positions.
local function insert(text, insertions)
	local parts = {}
	local from = 1
	for at = 1, #text + 1 do
		if insertions[at] then
			parts[#parts + 1] = text:sub(from, at - 1) .. insertions[at]
			from = at
		end
	end
	return table.concat(parts) .. text:sub(from)
end

-- Returns a survey's script with a mark on each handled statement. The marks stay when variables are expanded, so
-- they tell these statements from any that only appear then.
function edit.mark(survey)
	local insertions = {}
	for _, entry in ipairs(survey.handled) do
		insertions[entry.place.offset + entry.statement.first] = shell.MARK
	end
	return insert(survey.text, insertions)
end

-- Adds to insertions the texts that go around a statement.
local function wrap(entry, put_first, insertions)
	local statement, place = entry.statement, entry.place
	local restore = evaluate("OOMFLEET_RESTORE")
	if place.offset > 0 then -- a container may lack the variables, so the command for PYTHONPATH is written out
		restore = put_first .. "; " .. restore
	end
	local before = "{ " .. (entry.role.withdraws and evaluate("OOMFLEET_WITHDRAW") .. "; " or "")
	local after = "; OOMFLEET_STATUS=$?; " .. restore .. "; (exit $OOMFLEET_STATUS); }"
	for at, text in pairs({ [statement.first] = before, [statement.last + 1] = after }) do
		insertions[place.offset + at] = place.special and text:gsub(place.special, "\\%0") or text
	end
end

-- Returns a survey's script, which now evaluates OOMFLEET_START first, OOMFLEET_WITHDRAW before each statement that
-- sets or tests PYTHONPATH, and OOMFLEET_RESTORE after that and after each loader, such as source and conda activate.
-- put_first is a command without quotes that puts the hook first on PYTHONPATH.
function edit.add_commands(survey, put_first)
	local insertions = {}
	for _, entry in ipairs(survey.handled) do
		if entry.role.is_wrapped then
			wrap(entry, put_first, insertions)
		end
	end
	local start = survey.text:match("^%s*()[^#%s]") or survey.text:match("\n[ \t]*()[^#%s]")
	if start then
		insertions[start] = evaluate("OOMFLEET_START") .. "; " .. (insertions[start] or "")
	end
	return insert(survey.text, insertions)
end

return edit

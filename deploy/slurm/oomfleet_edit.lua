-- Adds commands to a job's shell script. They share the script's own lines, so that line numbers stay.
--
-- They evaluate variables that oomfleet_env.lua sets. So a job that submits its own script again carries no old code.
local import = ...
local common = import("common")
local expand = import("expand")
local shell = import("shell")
local edit = {}

-- These run files that the plugin cannot read, in the script's own shell. Such a file may replace PYTHONPATH, or put
-- another sitecustomize.py in front, as EasyBuild's modules for Python do.
local LOADERS = {
	"^source .", "^%. .", "^module .", "^ml .", "^spack load ", "^spack env ",
	"^%a*conda activate", "^%a*mamba activate", '^eval "?%$%(', '^eval "?`', "^export [$`]",
}

local function evaluate(variable)
	return 'eval "${' .. variable .. '-}"'
end

local function is_loader(statement)
	local sources = {}
	for _, word in ipairs(statement.words) do
		if #sources > 0 or not expand.read_assignment(word.source) then
			sources[#sources + 1] = word.source
		end
	end
	return common.match_any(table.concat(sources, " "), LOADERS)
end

-- Returns where in a word the script for an inner shell is, and which characters are special to the outer shell there.
local function find_inner_script(word)
	if word.is_document then
		return { first = word.first, last = word.last, special = word.is_expanded and "[$`\\]" }
	end
	local span = { first = word.first + 1, last = word.last - 1 }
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

-- Adds to insertions the texts that go around a statement, and where. place says how the statement's text lies within
-- the whole script, and what is to follow a loader there.
local function wrap(statement, before, place, insertions)
	local after = "; OOMFLEET_STATUS=$?; " .. place.restore .. "; (exit $OOMFLEET_STATUS); }"
	for at, text in pairs({ [statement.first] = "{ " .. before, [statement.last + 1] = after }) do
		for i = #place.specials, 1, -1 do
			text = text:gsub(place.specials[i], "\\%0")
		end
		insertions[place.offset + at] = text
	end
end

local follow_changes

local function follow_in_inner_script(span, place, insertions)
	local inner = { text = place.text:sub(span.first, span.last), offset = place.offset + span.first - 1 }
	-- A container may lack the variables, so the command for PYTHONPATH is written out.
	inner.put_first = place.put_first
	inner.restore = place.put_first .. "; " .. evaluate("OOMFLEET_RESTORE")
	inner.specials = { span.special or nil }
	if span.special then
		-- The inner shell does not see these backslashes. A filler keeps the positions.
		inner.text = inner.text:gsub("\\(" .. span.special .. ")", "_%1")
	end
	local is_readable, statements = pcall(shell.parse, inner.text)
	if is_readable then
		follow_changes(statements, inner, insertions)
	end
end

function follow_changes(statements, place, insertions)
	local is_outermost = place.offset == 0
	for _, statement in ipairs(statements) do
		local changes_this_shell = statement.ending ~= "&" and statement.ending ~= "|"
		local needs_own_path = shell.sets_python_path(statement) or shell.tests_python_path(statement)
		if shell.gives_command_a_default_path(statement) then
			common.skip("the plugin would hide your default for PYTHONPATH: export it on a line of its own")
		elseif changes_this_shell and is_loader(statement) then
			wrap(statement, "", place, insertions)
		elseif changes_this_shell and needs_own_path then
			wrap(statement, evaluate("OOMFLEET_WITHDRAW") .. "; ", place, insertions)
		elseif is_outermost then
			for _, span in ipairs(list_inner_scripts(statement)) do
				follow_in_inner_script(span, place, insertions)
			end
		end
		follow_changes(statement.body or {}, place, insertions)
	end
end

-- Returns a shell script that evaluates OOMFLEET_START first, OOMFLEET_WITHDRAW before each statement that sets or
-- tests PYTHONPATH, and OOMFLEET_RESTORE after that and after each loader, such as source and conda activate.
-- A loader may start Python, so it keeps the hook.
-- statements are those of the text, and put_first is a command without quotes that puts the hook first on PYTHONPATH.
function edit.add_commands(text, statements, put_first)
	local insertions = {}
	local place = { text = text, offset = 0, specials = {}, put_first = put_first }
	place.restore = evaluate("OOMFLEET_RESTORE")
	follow_changes(statements, place, insertions)
	local start = text:match("^%s*()[^#%s]") or text:match("\n[ \t]*()[^#%s]")
	if start then
		insertions[start] = evaluate("OOMFLEET_START") .. "; " .. (insertions[start] or "")
	end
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

return edit

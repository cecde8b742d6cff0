-- Adds commands to a job's shell script. They share the script's own lines, so that line numbers stay.
local edit = {}

-- Commands that run files which the plugin cannot read, in the script's own shell. Those may replace PYTHONPATH, or put
-- another sitecustomize.py in front, as EasyBuild's modules for Python do.
local LOADERS = {
	"^source%s+[^%s=]", "^%.%s+%S", "^module%s+[^%s=]", "^ml%s+[^%s=]", "^spack%s+load%s", "^spack%s+env%s",
	"^%a*conda%s+activate", "^%a*mamba%s+activate", "^eval%s+\"?%$%(",
}
local KEYWORDS = { ["if"] = true, ["then"] = true, ["else"] = true, ["do"] = true, ["{"] = true }
local SHELL = "%f[%w]b?a?sh%s"

-- Returns the position after the text in double quotes that starts at a position.
local function skip_double_quotes(text, at)
	at = at + 1
	while true do
		at = text:find('["\\$]', at)
		if not at then
			return #text + 1
		elseif text:find('^"', at) then
			return at + 1
		elseif text:find("^%$%(", at) then
			at = text:match("^%$%b()()", at) or #text + 1
		else
			at = at + (text:find("^\\", at) and 2 or 1)
		end
	end
end

-- Each pair has the start of something in which no command ends, and a pattern for the whole of it.
local UNITS = {
	{ "^'", "^'[^']*'()" }, { "^`", "^`[^`]*`()" }, { "^\\", "^\\.()" },
	{ "^[$<>=]%(", "^.%b()()" }, { "^%(%(", "^%b()()" }, { "^%${", "^.%b{}()" },
	{ "^<<<", "^...()" }, { "^[<>][&|]", "^..()" }, { "^&>", "^..()" },
}

-- Returns the position after the quotes, substitution or the like that starts at a position, or nil if none does.
local function skip_unit(text, at)
	if text:find('^"', at) then
		return skip_double_quotes(text, at)
	end
	for _, unit in ipairs(UNITS) do
		if text:find(unit[1], at) then
			return text:match(unit[2], at) or #text + 1
		end
	end
end

-- Reads the command that starts at a position. Returns where it ends, and the span of the script that it hands to
-- sh -c, if any. Its here-documents are added to documents.
local function read_command(text, start, documents)
	local at, inner = start, nil
	while true do
		at = text:find("[\n;&|()#\"'`\\$<>=]", at) or #text + 1
		local after = skip_unit(text, at)
		local quote, word, after_word = text:match("^<<%-?[ \t]*([\"'\\]?)([^%s\"';&|<>()]+)[\"']?()", at)
		local is_comment = text:find("^#", at) and (at == start or text:find("^%s", at - 1))
		if after then
			local before = text:sub(math.max(start, at - 30), at)
			if before:find(SHELL .. "[%a%s-]-%-%a*c%s+[\"']$") and not text:find("^[^%s;&|)]", after) then
				inner = { first = at + 1, last = after - 2, is_expanded = text:find('^"', at) }
			end
			at = after
		elseif word then
			local is_for_shell = text:match("^[^\n;&|]*", start):find(SHELL)
			documents[#documents + 1] = { word = word, is_expanded = quote == "", is_script = is_for_shell }
			at = after_word
		elseif at > #text or is_comment or text:find("^[\n;&|()]", at) then
			return at, inner
		else
			at = at + 1
		end
	end
end

-- Returns the span of the here-document that starts at a position, and the position after its last line.
local function read_document(text, at, document)
	local last_line = "\n()\t*" .. document.word:gsub("%p", "%%%0")
	local stop, after = text:match(last_line .. "\n()", at - 1)
	stop = stop or text:match(last_line .. "$", at - 1)
	return { first = at, last = (stop or #text + 1) - 1, is_expanded = document.is_expanded }, after or #text + 1
end

-- Returns a command with another after it if it is a loader. The pair has the loader's exit status.
local function follow_loader(command, again)
	local at = command:match("^%s*()")
	while KEYWORDS[command:match("^%S*", at)] do
		at = command:match("^%S*%s*()", at)
	end
	for _, loader in ipairs(LOADERS) do
		if command:find(loader, at) then
			return command:sub(1, at - 1) .. "{ " .. command:sub(at) .. "; " .. again .. "; } "
		end
	end
	return command
end

local follow_loaders

-- Returns a span of a text that is itself a script, with a command after each loader. Where the outer shell expands
-- the span, the command must pass through unchanged.
local function edit_span(text, span, again)
	local inner = text:sub(span.first, span.last)
	if span.is_expanded and inner:find("\\[\"$`\\]") then
		return inner -- the inner shell reads another text than this
	end
	return follow_loaders(inner, span.is_expanded and again:gsub("[$\\]", "\\%0") or again)
end

function follow_loaders(text, again)
	local parts, documents, at = {}, {}, 1
	while at <= #text do
		local stop, inner = read_command(text, at, documents)
		local command = text:sub(at, stop - 1)
		if inner then
			local edited = edit_span(text, inner, again)
			command = text:sub(at, inner.first - 1) .. edited .. text:sub(inner.last + 1, stop - 1)
		end
		local ending = text:match("^#[^\n]*\n?", stop) or text:sub(stop, stop)
		parts[#parts + 1] = follow_loader(command, again) .. ending
		at = stop + math.max(#ending, 1)
		if ending:find("\n$") then
			for _, document in ipairs(documents) do
				local span, after = read_document(text, at, document)
				local body = document.is_script and edit_span(text, span, again) or text:sub(span.first, span.last)
				parts[#parts + 1] = body .. text:sub(span.last + 1, after - 1)
				at = after
			end
			documents = {}
		end
	end
	return table.concat(parts)
end

-- Returns a shell script that puts a folder first on PYTHONPATH again after each command that may have changed it
-- unseen, such as source, module load and conda activate.
function edit.keep_first_on_path(text, folder)
	local word = folder:gsub("[^%w_./@+\128-\255-]", "\\%0")
	local again = "OOMFLEET_STATUS=$?; PYTHONPATH=" .. word .. "${PYTHONPATH:+:$PYTHONPATH}; export PYTHONPATH; "
	return follow_loaders(text, again .. "(exit $OOMFLEET_STATUS)")
end

-- Returns a shell script with some commands before its first.
function edit.prepend(text, commands)
	local at = text:match("\n[ \t]*()[^#%s]")
	if not at or #commands == 0 then
		return text
	end
	return text:sub(1, at - 1) .. table.concat(commands, "; ") .. "; " .. text:sub(at)
end

return edit

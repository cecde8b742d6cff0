-- What all parts of the plugin use. oomfleet.lua loads them, and hands each the function that loads the others.
local common = {}

-- NAME matches the name of a file or folder: no slash, and no dot in front.
common.NAME = "%w[%w_.-]*"

-- Leaves the job as it was submitted. Its user is told the formatted sentence.
function common.skip(...)
	error(string.format(...), 0)
end

function common.split(text, separator)
	local fields = {}
	for field in (text .. separator):gmatch("(.-)" .. separator) do
		fields[#fields + 1] = field
	end
	return fields
end

-- Returns the set of the words in a text.
function common.set_of(text)
	local set = {}
	for word in text:gmatch("%S+") do
		set[word] = true
	end
	return set
end

-- Returns the first text that one of the patterns matches.
function common.match_any(text, patterns)
	for _, pattern in ipairs(patterns) do
		local found = text:match(pattern)
		if found then
			return found
		end
	end
end

-- Returns nil for a value that stands for "not set".
function common.given(value, unset)
	return value ~= unset and value or nil
end

-- Returns a file's text, or only what a format of file:read says. It is nil if the file cannot be opened.
function common.read_file(path, format)
	local file = io.open(path)
	if not file then
		return nil
	end
	local text = file:read(format or "*a")
	file:close()
	return text or ""
end

return common

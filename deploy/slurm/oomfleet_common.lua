-- What all parts of the plugin use. oomfleet.lua loads them.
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

-- Returns nil for a value that stands for "not set".
function common.given(value, unset)
	return value ~= unset and value or nil
end

function common.read_file(path)
	local file = io.open(path)
	if not file then
		return nil
	end
	local text = file:read("*a")
	file:close()
	return text or ""
end

return common

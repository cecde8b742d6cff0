-- Reads the files that `fleetctl slurm table` wrote. internal/answers/jobspec describes them.
local import = ...
local common = import("common")
local given, read_file, skip, split = common.given, common.read_file, common.skip, common.split
local tables = {}

local FORMAT = "oomfleet-slurm-table/1"
-- Lua cannot list a folder, so this file has the names of its tables.
local INDEX = "tables.txt"
-- A job is told of no more other tables than this.
local MAX_OTHERS = 6
-- The first line names variables from this field on.
local FIRST_SWEPT = 9

-- Returns what a table's first line says, or nil if it is no table. Older tables lack the later fields.
local function read_head(text)
	local fields = split(text:match("^[^\n]*"), "\t")
	if fields[1] ~= FORMAT or #fields < 4 or not tonumber(fields[2]) then
		return nil
	end
	-- Each variable that the job was swept under has the table's value, or false if the table is for jobs without it.
	local swept = {}
	for i = FIRST_SWEPT, #fields do
		local name, value = fields[i]:match("^([^=]*)=(.*)$")
		swept[name or fields[i]] = value or false
	end
	return {
		swept = swept,
		has_expired = os.time() >= tonumber(fields[2]),
		lengths = fields[3],
		settings = fields[4],
		hook = given(fields[5], ""),
		workload = given(fields[6], ""),
		variant = fields[7],
	}
end

-- Returns the key of the narrowest row that holds a range. Rows go from narrow to wide.
local function find_range(text, first, last)
	for from, to in text:gmatch("\n(%d+)%.%.(%d+)\t") do
		if tonumber(from) <= first and last <= tonumber(to) then
			return from .. ".." .. to
		end
	end
	skip("the table has no range that holds %s..%s: ask your administrator for one", first, last)
end

-- Returns the variables of a row that are marked for use with the import hook. A saved table may have others too, or
-- only those.
local function select_variables(fields)
	local marked = {}
	local all = {}
	for i = 3, #fields do
		marked[#marked + 1] = fields[i]:match("^OOMFLEET_HOOK_(.+)$")
		all[#all + 1] = fields[i]
	end
	return #marked > 0 and marked or all
end

-- Returns a table's head, with the gres, sentence and variables of the row for a question. That has the name of the
-- table, the first length, and the last one if it is a range.
function tables.look_up(folder, question)
	local path = folder .. "/" .. question.name .. ".tsv"
	local text = read_file(path)
	if not text then
		skip("there is no table %s: check the name, or ask your administrator for one", path)
	end
	local found = read_head(text) or skip("%s is not a table that this plugin reads: tell your administrator", path)
	if found.has_expired then
		skip("%s has expired: tell your administrator", path)
	end
	local key = question.last and find_range(text, tonumber(question.first), tonumber(question.last)) or question.first
	local _, last = text:find("\n" .. key .. "\t", 1, true)
	local fields = split(last and text:match("^([^\n]*)\n", last + 1) or "", "\t")
	if #fields < 2 then
		skip("the table has the lengths %s, and not %s", found.lengths, key)
	end
	if fields[1] == "-" then
		skip("%s", fields[2])
	end
	found.gres = fields[1]
	found.sentence = fields[2]
	found.variables = select_variables(fields)
	return found
end

local function has_lengths(head, question)
	local from, to = head.lengths:match("^(%d+) to (%d+)$")
	local longest = tonumber(question.last or question.first)
	return from and tonumber(from) <= tonumber(question.first) and longest <= tonumber(to)
end

-- Returns how to ask the folder's other tables for the same workload, and what each is for.
function tables.list_others(folder, question, workload)
	local others = {}
	local lengths = question.first .. (question.last and ".." .. question.last or "")
	for name in (workload and read_file(folder .. "/" .. INDEX) or ""):gmatch("[^\n]+") do
		local is_other = name ~= question.name and name:find("^" .. common.NAME .. "$")
		local head = is_other and read_head(read_file(folder .. "/" .. name .. ".tsv", "*l") or "")
		local is_usable = head and not head.has_expired and has_lengths(head, question)
		if is_usable and head.workload == workload and #others < MAX_OTHERS then
			others[#others + 1] = string.format("%s=oomfleet:%s:%s for %s", question.option, name, lengths, head.variant)
		end
	end
	return others
end

return tables

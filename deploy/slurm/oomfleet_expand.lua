-- Puts values in place of the variables in a parsed script, so that an option is found wherever it was written down.
--
-- It does not follow the script's branches. A variable has every value that the script or the job's environment gives
-- it anywhere, and a statement becomes one command for each. What only the running job can know, such as $1 or
-- $(hostname), stays in its word as an "unknown".
--
-- The result is a list of statements with ending, is_loop, body and is_marked as in oomfleet_shell.lua, and with
-- commands. A command has
--   words      its words, as texts
--   is_quoted  by position, whether a word was in double quotes, and so stays one word
--   is_script  by position, whether a word was read as a script
--   scripts    the statements of each script that it runs, as with sh -c or $( ); the latter have is_substitution
local import = ...
local common = import("common")
local shell = import("shell")
local expand = {}

-- An unknown is its source between OPEN and CLOSE. Its other characters are replaced, so that a shell reads it as text.
local OPEN, CLOSE = "\1", "\2"
local UNKNOWN = OPEN .. "[^" .. CLOSE .. "]*" .. CLOSE
-- BREAK separates the words that a variable stands for.
local BREAK = "\3"

-- A variable with more values than this also has an unknown one.
local MAX_VALUES = 8
-- These bound the work, since slurmctld holds its locks meanwhile.
local MAX_BYTES = 1000000
local MAX_DEPTH = 8

-- The values of these are set by the plugin or by Slurm, after the job has been submitted.
local SET_LATER = { "PYTHONPATH$", "^PYTORCH_", "^OOMFLEET_", "^SLURM_" }
local SHELLS = common.set_of("sh bash dash ksh zsh")
local PYTHON_VARIABLES = { "python[%d.]*%W?$", "^%$py$", "py%a*_?bin$", "py%a*_?exec?$", "py%a*_?cmd$" }
local ASSIGNMENT = "^([%a_][%w_]*)(%+?)=(.*)$"

local function make_unknown(source)
	local plain = source:sub(1, 40):gsub("[^%w_]", function(letter)
		return string.format("%%%02x", letter:byte())
	end)
	return OPEN .. plain .. CLOSE
end

-- Returns a word as its author would recognize it.
function expand.show(word)
	local shown = word:gsub(UNKNOWN, function(unknown)
		return (unknown:sub(2, -2):gsub("%%(%x%x)", function(hex)
			return string.char(tonumber(hex, 16))
		end))
	end)
	return (shown:gsub("%c", " "):sub(1, 100))
end

function expand.has_unknown(word)
	return word:find(OPEN, 1, true) ~= nil
end

-- Returns a word without its unknowns.
function expand.known_part(word)
	return (word:gsub(UNKNOWN, ""))
end

-- Returns the word that stands for a variable whose value is unknown.
function expand.unknown_variable(name)
	return make_unknown("$" .. name)
end

-- Returns the name and the value of a word like NAME=value. With +=, the value begins with the variable's old one.
function expand.read_assignment(word)
	local name, plus, value = word:match(ASSIGNMENT)
	if plus == "+" then
		return name, expand.unknown_variable(name) .. value
	end
	return name, value
end

function expand.base_name(path)
	return path:match("^.*/(.*)") or path
end

function expand.is_shell(word)
	return SHELLS[expand.base_name(word)] == true
end

-- Reports whether a word names a Python interpreter, or is an unknown like $PYTHON or $(which python3).
function expand.is_python(word)
	local name = expand.base_name(word)
	if expand.has_unknown(name) then
		return common.match_any(expand.show(name):lower(), PYTHON_VARIABLES) ~= nil
	end
	return name:find("^i?python[%d.]*$") ~= nil
end

local Expander = {}
Expander.__index = Expander

function Expander:spend(text)
	self.bytes = self.bytes + #text + 1
	if self.bytes > MAX_BYTES then
		common.skip("the script is too long for the plugin to read: move its data to a file")
	end
	return text
end

-- Returns the list of the values that a variable is known to have.
function Expander:values_of(name)
	if not self.values[name] then
		self.values[name] = { not common.match_any(name, SET_LATER) and self.env[name] or nil }
	end
	return self.values[name]
end

function Expander:add_value(name, value)
	local values = self:values_of(name)
	for _, old in ipairs(values) do
		if old == value then
			return
		end
	end
	if #values < MAX_VALUES then
		values[#values + 1] = value
	else
		values[MAX_VALUES + 1] = expand.unknown_variable(name)
	end
end

-- Returns a variable's value in one variant of a statement, and notes how many variants that has.
function Expander:choose_value(name, variant)
	local values = self:values_of(name)
	variant.count = math.max(variant.count, #values)
	variant.reads[name] = true
	return values[math.min(variant.number, #values)]
end

function Expander:expand_variable(part, variant)
	self.reads[part.name] = true
	local value = self:choose_value(part.name, variant)
	local operator = (part.operator or ""):sub(-1)
	local has_default = operator == "-" or operator == "="
	local is_unset = (value or "") == "" and not common.match_any(part.name, SET_LATER)
	if operator == "+" or (has_default and is_unset) then
		return self:expand_word(part.operand, variant)
	end
	return value or expand.unknown_variable(part.name)
end

function Expander:expand_part(part, variant)
	if part.text then
		return part.text
	elseif part.name then
		return self:expand_variable(part, variant)
	elseif part.elements then
		local elements = {}
		for i, element in ipairs(part.elements) do
			elements[i] = self:expand_word(element, variant, true)
		end
		return BREAK .. table.concat(elements, BREAK)
	elseif part.body then
		local script = self:expand_list(part.body)
		script.is_substitution = true
		table.insert(variant.scripts, script)
	end
	return make_unknown(part.source)
end

-- Returns a word's text. If splits is set, it has a BREAK wherever the shell would divide it.
function Expander:expand_word(word, variant, splits)
	local texts = {}
	for i, part in ipairs(word.parts) do
		texts[i] = self:spend(self:expand_part(part, variant))
		if part.name and splits and not part.is_quoted then
			texts[i] = texts[i]:gsub("%s+", BREAK)
		elseif part.name and not (splits and #word.parts == 1) then
			texts[i] = texts[i]:gsub(BREAK, " ") -- an array within a longer text
		end
	end
	return table.concat(texts)
end

function Expander:add_words(command, word, variant)
	local is_assignment = word.source:find(ASSIGNMENT)
	local text = self:expand_word(word, variant, not is_assignment)
	local is_quoted = word.source:find("^[\"']") ~= nil
	local is_whole = is_assignment or (is_quoted and not text:find(BREAK))
	for _, field in ipairs(is_whole and { text } or common.split(text, BREAK)) do
		if field ~= "" or is_whole then
			table.insert(command.words, field)
			command.is_quoted[#command.words] = is_quoted
		end
	end
end

-- Returns the values that a command gives to variables. One that extends a variable holds its old value.
function Expander:list_assignments(words, variant)
	local found = {}
	for i, word in ipairs(words) do
		local name, plus, value = word:match(ASSIGNMENT)
		if words[1] == "for" and i > 3 then
			found[#found + 1] = { name = words[2], value = word }
		elseif words[1] == "read" then
			found[#found + 1] = { name = word, value = expand.unknown_variable(word) }
		elseif name then
			local old = plus == "+" and self:choose_value(name, variant) or ""
			found[#found + 1] = { name = name, value = old .. value, extends = variant.reads[name] }
		elseif not shell.DECLARERS[words[1]] and words[1] ~= "for" then
			break
		end
	end
	return found
end

-- Takes note of a statement's assignments. A value that extends the old ones takes their place.
function Expander:collect(assignments)
	for _, assignment in ipairs(assignments) do
		if assignment.extends and not common.match_any(assignment.name, SET_LATER) then
			self.values[assignment.name] = {}
		end
	end
	for _, assignment in ipairs(assignments) do
		if not common.match_any(assignment.name, SET_LATER) then
			self:add_value(assignment.name, assignment.value)
		end
	end
end

function Expander:add_script(command, statements)
	self.depth = self.depth + 1
	if self.depth > MAX_DEPTH then
		common.skip("the script has too many shells within each other for the plugin to read")
	end
	table.insert(command.scripts, self:expand_list(statements))
	self.depth = self.depth - 1
end

-- Reads the arguments of eval, alias and sh -c as scripts.
function Expander:read_arguments(command)
	local words = command.words
	local follows_shell = false
	local awaits_script = false
	for i, word in ipairs(words) do
		local is_argument = i > 1 and (words[1] == "eval" or words[1] == "alias")
		local is_option = word:find("^%-") ~= nil
		command.is_script[i] = is_argument or (awaits_script and not is_option)
		awaits_script = is_option and (awaits_script or (follows_shell and word:find("^%-%a*c$") ~= nil))
		if command.is_script[i] and words[1] ~= "eval" then
			self:add_script(command, shell.parse(is_argument and word:match("=(.*)") or word))
		end
		follows_shell = (follows_shell or expand.is_shell(word)) and not expand.is_python(word)
	end
	if words[1] == "eval" then
		self:add_script(command, shell.parse(table.concat(words, " ", 2)))
	end
end

-- Reads a here-document as a script if it can be one. Even what goes to a file may be run later.
function Expander:read_input(command, text)
	local is_for_shell = false
	for _, word in ipairs(command.words) do
		if expand.is_python(word) or word == "sbatch" then
			return
		end
		is_for_shell = is_for_shell or expand.is_shell(word)
	end
	local is_script, statements = pcall(shell.parse, text)
	if is_script then
		self:add_script(command, statements)
	elseif is_for_shell then
		error(statements, 0)
	end
end

function Expander:expand_command(statement, variant)
	local command = { words = {}, is_quoted = {}, is_script = {}, scripts = variant.scripts }
	for _, word in ipairs(statement.words) do
		self:add_words(command, word, variant)
	end
	self:read_arguments(command)
	for _, input in ipairs(statement.inputs) do
		self:read_input(command, self:expand_word(input, variant))
	end
	return command
end

function Expander:expand_statement(statement)
	local commands = {}
	local assignments = {}
	local count = 1
	while #commands < count do
		local variant = { number = #commands + 1, count = count, reads = {}, scripts = {} }
		local command = self:expand_command(statement, variant)
		for _, assignment in ipairs(self:list_assignments(command.words, variant)) do
			assignments[#assignments + 1] = assignment
		end
		commands[#commands + 1] = command
		count = variant.count
	end
	if self.is_collecting then
		self:collect(assignments)
	end
	return {
		commands = commands,
		body = statement.body and self:expand_list(statement.body),
		is_loop = statement.is_loop,
		ending = statement.ending,
		is_marked = statement.is_marked,
	}
end

function Expander:expand_list(statements)
	local expanded = {}
	for i, statement in ipairs(statements) do
		expanded[i] = self:expand_statement(statement)
	end
	return expanded
end

-- Returns the expanded statements, and the set of the variables that they read. env is the job's environment, and
-- from_slurm has the values that Slurm is known to set.
function expand.statements(statements, env, from_slurm)
	local expander = setmetatable({ env = env, values = {}, reads = {}, bytes = 0, depth = 0 }, Expander)
	for name, value in pairs(from_slurm) do
		expander.values[name] = { value }
	end
	-- A function may use a variable that is set further down, so the first pass only collects values.
	expander.is_collecting = true
	expander:expand_list(statements)
	expander.is_collecting = false
	return expander:expand_list(statements), expander.reads
end

return expand

-- Parses a script for sh or bash into a list of statements. It runs nothing.
--
-- A statement has
--   words        those of a simple command, without its redirections
--   inputs       its here-documents and here-strings, as words
--   extras       its other words: the targets of redirections, arithmetic, and a pattern of case
--   writes_file  whether a redirection takes its output
--   is_condition whether its status decides what runs next
--   is_arithmetic whether it is (( ))
--   is_marked    whether shell.MARK stands before it
--   body         the statements in it, if it is a block such as ( ), if or for
--   is_loop      whether that block repeats
--   is_function  whether that block is the body of a function
--   ending       the operator after it: ";", "&", "&&", "||" or "|"
--   first, last  where it stands in the text
--
-- A word has first and last too, and a list of parts. A part is one of
--   { text }                            what stands for itself
--   { source, name, operator, operand } a variable, as in ${name:-operand}
--   { source, body }                    any other expansion; body is set if it runs commands
--   { elements }                        the words of an array
local import = ...
local common = import("common")
local shell = {}

-- No ordinary script nests this deep. The limit keeps the time for any script in proportion to its length.
local MAX_DEPTH = 40

local CLOSERS = {
	["{"] = "}", ["if"] = "fi", ["case"] = "esac",
	["for"] = "done", ["select"] = "done", ["while"] = "done", ["until"] = "done",
}
-- These stay in the first statement of their block, so that its other words are not taken for a command.
local HEADERS = common.set_of("case for select")
local FILLERS = common.set_of("then else elif do ! time")
-- These go on with a block or end it.
local KEYWORDS = common.set_of("then else elif fi do done esac }")
local CONDITIONS = common.set_of("if elif while until")

-- A caller may put this before a statement, to know it again.
shell.MARK = "\5"

-- These commands take assignments as their arguments.
shell.DECLARERS = common.set_of("export declare typeset local readonly")

-- How text is read in each place: which characters are special, which end it, and which a backslash protects.
local PLAIN = { special = "[%s;&|()<>\\'\"`$]", ends = "[%s;&|()<>]", escapes = "." }
local OPERAND = { special = "[}\\'\"`$]", ends = "}", escapes = "." }
local QUOTED = { special = '[\\"`$]', ends = '"', escapes = '[\\"`$]', is_quoted = true }
local DOCUMENT = { special = "[\\`$]", ends = "^$", escapes = "[\\`$]", is_quoted = true }

local Reader = {}
Reader.__index = Reader

-- outer is the reader whose text holds this one, as it does a here-document, or nil.
local function new_reader(text, outer)
	local reader = { text = text .. "\n", at = 1, statement_start = 0, documents = {}, outer = outer }
	reader.depth = outer and outer.depth + 1 or 0
	if reader.depth > MAX_DEPTH then
		outer:fail()
	end
	return setmetatable(reader, Reader)
end

function Reader:fail()
	if self.outer then
		self.outer:fail()
	end
	local _, line_ends = self.text:sub(1, self.statement_start):gsub("\n", "")
	common.skip("the plugin cannot read the script near line %d: check its quotes and brackets", line_ends + 1)
end

-- Has each pattern with ^ in front. It saves joining them at each use.
local ANCHORED = setmetatable({}, {
	__index = function(all, pattern)
		all[pattern] = "^" .. pattern
		return all[pattern]
	end,
})

function Reader:sees(pattern)
	return self.text:match(ANCHORED[pattern], self.at)
end

-- Moves past a pattern and returns what it matched, or nil.
function Reader:take(pattern)
	local found = self:sees(pattern)
	self.at = self.at + #(found or "")
	return found
end

function Reader:expect(pattern)
	return self:take(pattern) or self:fail()
end

function Reader:descend(method, ...)
	self.depth = self.depth + 1
	if self.depth > MAX_DEPTH then
		self:fail()
	end
	local result = method(self, ...)
	self.depth = self.depth - 1
	return result
end

-- Returns where each opening bracket of a text is closed. To search from each one would take quadratic time.
local function pair_brackets(text)
	local closings = {}
	local open = {}
	local at = text:find("[()]")
	while at do
		if text:sub(at, at) == "(" then
			open[#open + 1] = at
		elseif #open > 0 then
			closings[table.remove(open)] = at
		end
		at = text:find("[()]", at + 1)
	end
	return closings
end

-- Moves past (( )), but not past two subshells that open at once.
function Reader:take_arithmetic()
	if not self:sees("%(%(") then
		return nil
	end
	self.closings = self.closings or pair_brackets(self.text)
	local last = self.closings[self.at]
	return last and self.closings[self.at + 1] == last - 1 and self:take("%b()")
end

-- Adds to body the statements that the expansions among some parts run. Returns it, or nil if it is empty.
local function collect_bodies(parts, body)
	for _, part in ipairs(parts) do
		for _, statement in ipairs(part.body or {}) do
			body[#body + 1] = statement
		end
		if part.operand then
			collect_bodies(part.operand.parts, body)
		end
	end
	return body[1] and body
end

-- Returns the part for the text of (( )).
function Reader:read_formula(source)
	return { body = collect_bodies(new_reader(source, self):read_parts({}, DOCUMENT), {}) }
end

function Reader:read_braces()
	local part = { name = self:take("[%a_][%w_]*") }
	self:take("%[[@*]%]")
	part.operator = self:take(":?[-=?+]")
	local is_simple = part.operator or self:sees("}")
	part.operand = { parts = self:read_parts({}, OPERAND) }
	self:expect("}")
	return is_simple and part or { body = collect_bodies(part.operand.parts, {}) }
end

-- Returns the statements of $( ) or <( ). The here-documents of the line around them begin only after that line.
function Reader:read_substitution()
	local waiting = self.documents
	self.documents = {}
	local body = self:descend(self.read_list, ")")
	for _, document in ipairs(self.documents) do
		waiting[#waiting + 1] = document
	end
	self.documents = waiting
	return body
end

-- Returns the part for what follows a dollar sign.
function Reader:read_dollar(mode)
	local formula = self:take_arithmetic()
	if formula then
		return self:read_formula(formula)
	elseif self:take("[%d@*#?$!-]") then
		return {}
	elseif self:take("%(") then
		return { body = self:read_substitution() }
	elseif self:take("{") then
		return self:descend(self.read_braces)
	elseif not mode.is_quoted and self:take("'") then
		local first = self.at
		while not self:take("'") do
			local _ = self:take("\\.") or self:expect("[^\\']+")
		end
		return { text = self.text:sub(first, self.at - 2):gsub("\\n", "\n") }
	end
	local name = self:take("[%a_][%w_]*")
	return name and { name = name } or { text = "$" }
end

function Reader:read_backquotes(mode)
	local first = self.at
	while not self:take("`") do
		local _ = self:take("\\.") or self:expect("[^\\`]+")
	end
	local escapes = mode == QUOTED and QUOTED.escapes or DOCUMENT.escapes
	local inner = self.text:sub(first, self.at - 2):gsub("\\(" .. escapes .. ")", "%1")
	return { body = new_reader(inner, self):read_list() }
end

-- Returns the part for what starts with a special character, which has been taken.
function Reader:read_special(letter, mode)
	if letter == "$" then
		return self:read_dollar(mode)
	elseif letter == "`" then
		return self:read_backquotes(mode)
	elseif letter == "'" then
		return { text = self:expect("[^']*'"):sub(1, -2) }
	elseif self:take("\n") then
		return { text = "" }
	end
	return { text = self:take(mode.escapes) or "\\" }
end

-- Adds to parts until the text ends as its mode says.
function Reader:read_parts(parts, mode)
	while true do
		local stop = self.text:find(mode.special, self.at) or #self.text + 1
		if stop > self.at then
			parts[#parts + 1] = { text = self.text:sub(self.at, stop - 1) }
		end
		self.at = stop
		local letter = self.text:sub(stop, stop)
		if letter == "" or letter:find(mode.ends) then
			return parts
		end
		self.at = stop + 1
		if letter == '"' then
			self:read_parts(parts, QUOTED)
			self:expect('"')
		else
			local part = self:read_special(letter, mode)
			part.source = self.text:sub(stop, self.at - 1)
			part.is_quoted = mode.is_quoted
			parts[#parts + 1] = part
		end
	end
end

function Reader:read_elements()
	local elements = {}
	while not self:take("%)") do
		if not (self:take("%s+") or self:take("\\\n") or self:take("#[^\n]*")) then
			elements[#elements + 1] = self:read_word()
		end
	end
	return elements
end

function Reader:read_word()
	local word = { first = self.at, parts = {} }
	self:read_parts(word.parts, PLAIN)
	while self:sees("[<>]%(") or (self:sees("%(") and self.text:find("^[=@!+*?]", self.at - 1)) do
		if self:take("[<>]%(") then
			word.parts[#word.parts + 1] = { source = "<(...)", body = self:read_substitution() }
		elseif self.text:find("^=", self.at - 1) then
			self:take("%(")
			word.parts[#word.parts + 1] = { elements = self:descend(self.read_elements) }
		else
			word.parts[#word.parts + 1] = { text = self:expect("%b()") } -- a pattern, as in !(*.py)
		end
		self:read_parts(word.parts, PLAIN)
	end
	if self.at == word.first then
		self:fail()
	end
	word.last = self.at - 1
	word.source = self.text:sub(word.first, word.last)
	return word
end

-- Reads the here-documents of the line that has just ended.
function Reader:read_documents()
	for _, document in ipairs(self.documents) do
		document.first = self.at
		document.last = self.at - 1
		local line = self:take("[^\n]*\n")
		local is_continued = false
		while line and (is_continued or line:match(document.line_pattern) ~= document.delimiter) do
			is_continued = document.is_expanded and line:gsub("\\\\", ""):sub(-2) == "\\\n"
			document.last = self.at - 1
			line = self:take("[^\n]*\n")
		end
		local text = self.text:sub(document.first, document.last)
		document.source = text
		document.parts = { { text = text } }
		if document.is_expanded then
			document.parts = new_reader(text, self):read_parts({}, DOCUMENT)
		end
	end
	self.documents = {}
end

-- Reads a redirection if one comes next, and reports whether it did.
function Reader:read_redirection(statement)
	if self:sees("{[%a_][%w_]*}[<>][^(]") then
		self:take("%b{}") -- the variable that gets the file's number
	end
	local operator = not self:sees("[<>]%(") and (self:take("%d*[<>][<>&|]*") or self:take("&>>?"))
	if not operator then
		return false
	end
	local is_document = operator:find("^%d*<<$")
	local strips_tabs = is_document and self:take("%-")
	self:take("[ \t]*")
	while self:take("\\\n[ \t]*") do end
	local target = self:read_word()
	if is_document then
		local delimiter, quotes = target.source:gsub("[\\'\"]", "")
		local document = { is_document = true, source = "", parts = {}, delimiter = delimiter }
		document.is_expanded = quotes == 0
		document.line_pattern = strips_tabs and "^\t*(.*)\n" or "^(.*)\n"
		table.insert(self.documents, document)
		table.insert(statement.inputs, document)
	elseif operator:find("<<<") or target.source:find("^[<>]") then
		table.insert(statement.inputs, target)
	else
		table.insert(statement.extras, target)
	end
	statement.writes_file = statement.writes_file or operator:find("^[1&]?>[>|]?$") ~= nil
	return true
end

-- Reads (( )) if it comes next, and reports whether it did.
function Reader:read_arithmetic(statement)
	local source = self:take_arithmetic()
	if source then
		table.insert(statement.extras, { source = source, parts = { self:read_formula(source) } })
		statement.last = self.at - 1
	end
	return source
end

function Reader:sees_keyword()
	return self:sees("([%l{}!]+)[%s;&|()<>]")
end

function Reader:read_block(statement, keyword)
	local closer = CLOSERS[keyword] or ")"
	if not HEADERS[keyword] then
		self.at = self.at + #keyword
	end
	statement.is_loop = closer == "done"
	self.is_in_condition = self.is_in_condition or CONDITIONS[keyword]
	statement.body = self:descend(self.read_list, closer, HEADERS[keyword])
end

-- Reports whether a keyword may follow the words so far without a semicolon, as in "for a do" and "[[ a ]] then".
function Reader:is_complete(statement)
	local words = statement.words
	local first = words[1] and words[1].source
	if first == "for" or first == "select" then
		return #words + #statement.extras == 2
	elseif first == "[[" then
		self.is_in_test = true -- && and || divide a test into several statements
	end
	local ends_test = self.is_in_test and first and words[#words].source == "]]"
	if ends_test then
		self.is_in_test = false
	end
	return ends_test or (not first and statement.is_arithmetic)
end

-- Reads words and redirections up to the operator that ends a statement.
function Reader:read_command(statement)
	while true do
		while self:take("[ \t\r\f\v]+") or self:take("\\\n") do end
		if self:is_complete(statement) and KEYWORDS[self:sees_keyword()] then
			return
		elseif self:read_arithmetic(statement) or self:read_redirection(statement) then
			statement.last = self.at - 1
		elseif self:take("%([ \t]*%)") then
			statement.words = {} -- it was the name of a function, whose body comes next
			self.awaits_function = true
			return
		elseif self.at > #self.text or self:sees("[\n#;&|()]") then
			return
		elseif statement.body then
			return -- a keyword may follow a block at once, as in "} fi"
		else
			table.insert(statement.words, self:read_word())
			statement.last = self.at - 1
		end
	end
end

function Reader:read_statement(is_header)
	local statement = { words = {}, inputs = {}, extras = {}, first = self.at }
	statement.is_marked = self:take(shell.MARK) ~= nil
	statement.is_function = self.awaits_function
	self.awaits_function = false
	local keyword = self:sees_keyword()
	if CLOSERS[keyword] and not is_header then
		self:read_block(statement, keyword)
	elseif keyword == "coproc" then
		self:fail() -- it would run in the background, without a &
	elseif self:read_arithmetic(statement) then
		statement.is_arithmetic = true
	elseif self:sees("%(") then
		self:read_block(statement, "(")
	end
	self:read_command(statement)
	statement.ending = self:take("&&?") or self:take("||?") or ";"
	statement.is_condition = self.is_in_condition or statement.ending == "&&" or statement.ending == "||"
	local _ = statement.ending == "|" and self:take("&") or self:take(";[;&]*")
	return statement
end

-- Moves past all that may stand before a statement.
function Reader:skip_to_statement()
	while true do
		if self:take("\n") then
			self:read_documents()
		elseif FILLERS[self:sees_keyword()] then
			local keyword = self:take("[%l!]+")
			if keyword == "time" and self:sees("[ \t]+%-p%s") then
				self:take("[ \t]+%-p")
			end
			local ends_condition = keyword == "then" or keyword == "do"
			self.is_in_condition = CONDITIONS[keyword] or (self.is_in_condition and not ends_condition)
		elseif self:take("function[ \t]+[^%s({]+") then
			self:take("[ \t]*%([ \t]*%)")
			self.awaits_function = true
		elseif not (self:take("[ \t\r\f\v]+") or self:take("\\\n") or self:take("#[^\n]*")) then
			return
		end
	end
end

-- Returns the statements up to a closing word or bracket, or without one up to the end of the text.
function Reader:read_list(closer, has_header)
	local list = {}
	while true do
		self:skip_to_statement()
		if self.at > #self.text then
			return closer and self:fail() or list
		elseif closer and (self:sees_keyword() or self:sees("%)")) == closer then
			self.at = self.at + #closer
			return list
		end
		local first = self.at
		self.statement_start = first
		local statement = self:read_statement(has_header and #list == 0)
		if closer == "esac" and self:take("%)") then
			statement.extras = statement.words -- it was a pattern
			statement.words = {}
		elseif self.at == first then
			self:fail()
		end
		list[#list + 1] = statement
	end
end

-- Returns the statements of a script. It refuses the job if it cannot read them.
function shell.parse(text)
	return new_reader(text):read_list()
end

return shell

package shelltest

import (
	"regexp"

	"pgregory.net/rapid"
)

// grammar describes scripts for bash. Each «symbol» stands for one of its forms, of which the first leads to an end.
// Commands are called run, and so is the text that only looks like one.
var grammar = map[string][]string{
	"script": {
		"«list»", "#!/bin/bash\n#SBATCH --comment='a (b'\n«list»«list»", "«list»«document»«list»", "«list»«chain»",
	},
	"list": {
		"«chain»«end»", "«chain»«end»«list»", "«chain»\n«list»", "«chain» &\n«list»",
	},
	"end": {"; ", "\n", " & ", " ;\n\n", " # run it's (\n", "\n\t# run \\\n"},
	"chain": {
		"«statement»", "«statement»", "«statement» && «chain»", "«statement»||«chain»", "«statement» &&\n «chain»",
		"«statement» | «statement»", "«statement» |& «statement»", "«statement» |\n«simple»",
		"! «simple»", "time «simple»", "time -p «simple»",
	},
	"statement": {
		"«simple»", "«simple»", "«simple»", "«block»", "«block» «redirection»", "«assignment»", "export «assignment»",
		"a=(«word» # run )\n «word»)", "«test»",
	},
	"simple": {
		"run«arguments»", "run«arguments»", "«assignment» run«arguments»", "run«arguments» «redirection»",
		"«redirection» run«arguments»", `"run"«arguments»`, `r\un«arguments»`,
	},
	"assignment": {"a=1", "a=«piece»", "B_2+=«piece»", "a="},
	"test": {
		"[[ -f a ]]", "[[ «piece» == b && ! -d c ]]", `[[ $a =~ ^[0-9]+(\.[0-9]+)?$ ]]`, "[[ a < b ]]",
		"((a << 2))", "(( (a + 1) * «operand» ))",
	},
	"block": {
		"{ «list»}", "( «list»)", "( «chain» )",
		"if «list»then «list»fi", "if «list»then «list»elif «list»then\n«list»else «list»fi",
		"if «test» then «list»fi", "if «list»then { «list»} fi",
		"while «list»do «list»done", "until «list»do\n«list»done", "while «test» do «list»done",
		"for a in «word» do done; do «list»done", "for a in 1 2\ndo\n«list»done", "for a do «list»done",
		"for ((i = 0; i < 3; i++)); do «list»done", "for ((;;)) do «list»done", "select a in b c; do «list»done",
		"case «piece» in\n«branch»esac", "case a in «branch»«branch»esac", "case a in b) «list»esac",
	},
	"branch": {"b) «list»;; ", "b|c*) «chain» ;;\n", "(b) «list»;& ", "*)\n«list»;;& ", "'b)') ;; "},
	"document": {
		"run <<END\nrun 'a (\nEND\n", "run <<END | run\n\"$( «simple» )\nEND \nrun\nEND\n",
		"run <<'END'\n$(run) `\nEND\n", "run <<-\"E F\"\n\trun\n\tE F\n", "run <<A <<\\B &\nB\nA\nrun\nB\n",
		"run <<END\n\\$(run) \\\nEND\nrun\nEND\n", "a=$(run <<END\nrun )\nEND\n)\n",
		"run <<END «word»\nrun\nEND\n",
		"f() { «list»}\n", "function f {\n«list»}\n", "function f() ( «list»)\n", "f ()\n{ «list»}\n",
	},
	"redirection": {
		">a", "2>&1", ">> «piece»", "&>a", "<a", "<<< «piece»", ">|a", "3<>a", "2>&-", "{fd}>a", "> >( «list»)",
	},
	"arguments": {"", " «word»", " «word»«arguments»", "\t«word» \\\n  «word»"},
	"word": {
		"a", "«piece»", "«piece»«piece»", "--b=«piece»", "done", "fi", "}", "{a,b}", "a#b", "<( «list»)",
		"--b=<( «list»)",
		"!(*.py)",
	},
	"piece": {
		"b", "'run; \"a #'", `"«quoted»"`, `"«quoted» «quoted»"`, `\;`, `\ `, `\'`, "$'a b'", "«expansion»",
		"«expansion»",
	},
	"quoted": {"a", "«expansion»", `\"`, `\$(run)`, "; run 'a & #", `\\`, `\a`, ")", "`run \\\"a;b\\\"`"},
	"expansion": {
		"${a}", "$@", "$#", "$?", "${#a}", "${a[@]}", "${a:-b c}", `${a:-"}"}`, "${a:-«expansion»}", "${a%%.*}",
		"${a/b/«expansion»}", "$( «list»)", "$( «chain» )", "`run a`", "`run \\`run\\` &`", "$((1 << 2))",
		"$(( (1 + «operand») * 2 ))",
	},
	// The parser finds the end of (( )) by counting brackets, so these have none that is quoted.
	"operand": {"${a}", "$(run a | run)", "`run`", "${a:-$(run &)}", "$((«operand» - 1))"},
}

var symbol = regexp.MustCompile(`«(\w+)»`)

// drawScript returns a valid script.
func drawScript(t *rapid.T) string {
	const mostChoices = 60
	choices := 0
	var expand func(string) string
	expand = func(text string) string {
		return symbol.ReplaceAllStringFunc(text, func(name string) string {
			forms := grammar[symbol.FindStringSubmatch(name)[1]]
			if choices++; choices > mostChoices {
				return expand(forms[0])
			}
			// rapid prefers small numbers, and the multiplication spreads them over all forms.
			return expand(forms[rapid.Uint32().Draw(t, name)*2654435761>>8%uint32(len(forms))])
		})
	}
	return expand("«script»")
}

// drawDamagedScript returns a script with a part cut out, or with a character put in.
func drawDamagedScript(t *rapid.T) string {
	script := drawScript(t)
	from := rapid.IntRange(0, len(script)).Draw(t, "from")
	to := rapid.IntRange(from, len(script)).Draw(t, "to")
	extra := rapid.SampledFrom([]string{"", "'", `"`, "(", ")", "`", "\\", "${", "<<", "\n", "\x05"}).Draw(t, "extra")
	return script[:from] + extra + script[to:]
}

package virtualgpu

import (
	"encoding/json"
	"fmt"
	"strings"
)

// Chain shows how made-up values may steer the use of the card. Its lines are FILE:LINE.
type Chain struct {
	// Read is where the values leave the card; empty if no single read was found to be the cause.
	Read string
	// Branch is where they decide whether Use runs; empty if they reach it as data.
	Branch string
	Use    string
	// Reason says what Use does, such as "uses the GPU".
	Reason string
	// IsLoop says that Branch is a loop over something that holds the values.
	IsLoop bool `json:"is_loop"`
	// Code has the text of each of these lines.
	Code map[string]string
}

// maxQuoted is the most characters of a line's code that a chain quotes.
const maxQuoted = 60

// ParseChain reads the What of a guess of the kind Steers, which is a JSON object with these fields in lower case.
func ParseChain(what string) (Chain, error) {
	var chain Chain
	err := json.Unmarshal([]byte(what), &chain)
	if err != nil {
		return Chain{}, fmt.Errorf("read where made-up values steer the job: %w", err)
	}
	return chain, nil
}

// Describe returns the chain as a sentence. name gives the text for each of its lines.
//
// The source is searched for every way that values might take, and not all of these exist. So only a line that
// was seen to do both the read and the use is stated as a fact.
func (c Chain) Describe(name func(string) string) string {
	if c.Branch == "" && c.Read == c.Use {
		return c.describeLinks(name)
	}
	return "could not rule out this chain: " + c.describeLinks(name)
}

// quote returns the start of a line's code in brackets; "" if it is not known.
func (c Chain) quote(line string) string {
	code := []rune(strings.Join(strings.Fields(c.Code[line]), " "))
	if len(code) == 0 {
		return ""
	}
	if len(code) > maxQuoted {
		code = append(code[:maxQuoted], []rune("...")...)
	}
	return " (`" + string(code) + "`)"
}

func (c Chain) describeLinks(name func(string) string) string {
	verb := "branches on"
	if c.IsLoop {
		verb = "loops over"
	}
	read := name(c.Read) + c.quote(c.Read)
	branch := name(c.Branch) + c.quote(c.Branch)
	use := name(c.Use) + c.quote(c.Use)
	switch {
	case c.Branch == "" && (c.Read == "" || c.Read == c.Use):
		return fmt.Sprintf("%s gets made-up values, and %s", use, c.Reason)
	case c.Branch == "":
		return fmt.Sprintf("%s reads made-up values, %s depends on them, and %s", read, use, c.Reason)
	case c.Read == "" || c.Read == c.Branch:
		return fmt.Sprintf("%s %s made-up values, and %s then %s", branch, verb, use, c.Reason)
	}
	return fmt.Sprintf("%s reads made-up values, %s %s them, and %s then %s", read, branch, verb, use, c.Reason)
}

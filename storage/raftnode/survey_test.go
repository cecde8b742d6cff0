package raftnode

import (
	"fmt"
	"testing"
)

// surveyOf makes the survey of member 0 from one letter for each voter: L leads, F follows L, o follows nobody,
// e is empty, - is silent, and the first letter is J if member 0 has join: true.
func surveyOf(letters string) survey {
	s := survey{self: Server{ID: "0", Join: letters[0] == 'J'}, answers: map[string]nodeStatus{}}
	for i := range letters {
		s.ownVoters = append(s.ownVoters, Server{ID: fmt.Sprint(i)})
	}
	for i, letter := range letters {
		status := nodeStatus{ID: fmt.Sprint(i), Log: &logStatus{Voters: s.ownVoters}}
		status.Log.lostLog = lostLog{Term: 3, LastIndex: 10, LastTerm: 3}
		switch {
		case i == 0 || letter == '-':
			continue
		case letter == 'e':
			status.Log.lostLog = lostLog{Unknown: true, Term: 1, LastIndex: 1, LastTerm: 1}
		case letter == 'L' || letter == 'F':
			status.Leader = "1"
		}
		s.answers[status.ID] = status
	}
	return s
}

func TestWhoMustAnswerAMemberWithoutALog(t *testing.T) {
	for letters, isEnough := range map[string]bool{
		"e--":   false, // alone
		"ee-":   true,  // a new cluster
		"Je-":   false, // it forms none
		"eLF":   true,
		"eL-":   false,
		"e-o":   false,
		"eeo":   true, // nobody else is left to ask
		"eo":    true,
		"eLF-":  true,
		"eLFF-": true,
		"eLF--": false,
		"e-FFF": false, // the leader may count on this member for an entry that only it has
		"e-ooo": true,
		"eLFe-": false, // the silent one and the two empty ones were a majority
		"ee---": false,
		"eee--": true,
	} {
		if err := surveyOf(letters).check(); (err == nil) != isEnough {
			t.Errorf("%s: %v", letters, err)
		}
	}
}

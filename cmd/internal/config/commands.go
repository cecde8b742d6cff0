package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"go.yaml.in/yaml/v4"

	"github.com/oomfleet/oomfleet/internal/base/commandline"
	"github.com/oomfleet/oomfleet/proto"
)

// Commands are the programs that agents may run for a matrix, by name. They run in the
// folder of the configuration file.
type Commands map[string]proto.Command

// UnmarshalYAML takes each argument as it is written: 1e-4, null and no stay text.
func (c *Commands) UnmarshalYAML(n *yaml.Node) error {
	if n.Kind != yaml.MappingNode {
		return errors.New(`commands must map names to commands, like fold: [python, fold.py, --length, "{seq_len}"]`)
	}
	*c = Commands{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		name := n.Content[i].Value
		words, err := readCommand(n.Content[i+1])
		if err == nil {
			err = c.Add(name, words)
		}
		if err != nil {
			return fmt.Errorf("commands.%.80s: %w", name, err)
		}
	}
	return nil
}

// MarshalYAML writes a command in two parts as users do.
func (c Commands) MarshalYAML() (any, error) {
	written := map[string]any{}
	for name, words := range c {
		written[name] = words
		if parts := commandline.SplitParts(words); len(parts.Sweep) > 0 {
			written[name] = map[string][]string{"run": parts.Job, "sweep": parts.Sweep}
		}
	}
	return written, nil
}

// Add checks a command and adds it.
func (c Commands) Add(name string, words proto.Command) error {
	if c[name] != nil {
		return errors.New("duplicate name")
	}
	if err := proto.CheckCommandName(name); err != nil {
		return err
	}
	if err := words.Validate(); err != nil {
		return err
	}
	c[name] = words
	return nil
}

// readCommand reads a list of words, or the two lists run and sweep.
func readCommand(n *yaml.Node) (proto.Command, error) {
	n = cmp.Or(n.Alias, n)
	if n.Kind != yaml.MappingNode {
		return wordsOf(n)
	}

	parts := map[string]proto.Command{}
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i].Value
		if key != "run" && key != "sweep" {
			return nil, fmt.Errorf("unknown key %.80q: a command has the real job under run, "+
				"and the arguments for a sweep under sweep", key)
		}
		if _, isRepeated := parts[key]; isRepeated {
			return nil, fmt.Errorf("it has %s twice: keep one", key)
		}
		words, err := wordsOf(n.Content[i+1])
		if err != nil {
			return nil, fmt.Errorf("%s: %w", key, err)
		}
		parts[key] = words
	}

	if len(parts) < 2 {
		return nil, errors.New("it needs both run, with the real job, and sweep, with the arguments for a sweep; " +
			"if a sweep is to run the real job, write only its list of words")
	}
	return slices.Concat(parts["run"], proto.Command{commandline.SweepMarker}, parts["sweep"]), nil
}

func wordsOf(list *yaml.Node) (words proto.Command, err error) {
	list = cmp.Or(list.Alias, list)
	if list.Kind != yaml.SequenceNode {
		return nil, errors.New(`commands do not run in a shell: write a list, like [python, fold.py, --length, "{seq_len}"]`)
	}
	for i, word := range list.Content {
		word = cmp.Or(word.Alias, word)
		if word.Kind != yaml.ScalarNode {
			return nil, fmt.Errorf(`item %d is not a YAML string: put it in quotes, like "{seq_len}"`, i+1)
		}
		words = append(words, word.Value)
	}
	return words, nil
}

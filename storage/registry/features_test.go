package registry

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/oomfleet/oomfleet/internal/test/wiretest"
)

// loneField is a value in which one field is set, and nothing else but the way to it.
type loneField struct {
	path  string
	value reflect.Value
	// within are the fields inside it.
	within []loneField
}

// listLoneFields returns a field of some type, and all fields inside it. Lists and maps get one item. outer has the
// structs on the way, so that one which holds itself does so only once.
func listLoneFields(path string, kind reflect.Type, outer []reflect.Type) loneField {
	field := loneField{path: path, value: reflect.New(kind).Elem()}
	switch {
	case kind == reflect.TypeFor[time.Time]():
		field.value.Set(reflect.ValueOf(time.Unix(1, 0).UTC()))
	case kind == reflect.TypeFor[json.RawMessage]():
		field.value.SetBytes([]byte("1"))
	case kind == reflect.TypeFor[Records]():
		return listLoneFields(path, reflect.TypeFor[*Record](), outer).wrap(func(record reflect.Value) reflect.Value {
			return reflect.ValueOf(Records{}.With(record.Interface().(*Record)))
		})
	case kind.Kind() == reflect.Struct:
		field.within = listLoneMembers(path, kind, outer)
	case slices.Contains([]reflect.Kind{reflect.Pointer, reflect.Slice, reflect.Array, reflect.Map}, kind.Kind()):
		return listLoneFields(path, kind.Elem(), outer).wrap(func(item reflect.Value) reflect.Value {
			return holdItem(kind, item)
		})
	case kind.Kind() == reflect.Bool:
		field.value.SetBool(true)
	case kind.Kind() == reflect.String:
		field.value.SetString("x")
	default:
		field.value.Set(reflect.ValueOf(1).Convert(kind))
	}
	return field
}

func listLoneMembers(path string, kind reflect.Type, outer []reflect.Type) (members []loneField) {
	if first := slices.Index(outer, kind); first >= 0 && slices.Contains(outer[first+1:], kind) {
		return nil
	}
	for member := range kind.Fields() {
		if !member.IsExported() {
			continue
		}
		inner := listLoneFields(path+"."+member.Name, member.Type, append(slices.Clip(outer), kind))
		members = append(members, inner.wrap(func(value reflect.Value) reflect.Value {
			whole := reflect.New(kind).Elem()
			whole.FieldByIndex(member.Index).Set(value)
			return whole
		}))
	}
	return members
}

// holdItem returns a pointer, list or map with one item.
func holdItem(kind reflect.Type, item reflect.Value) reflect.Value {
	holder := reflect.New(kind).Elem()
	switch kind.Kind() {
	case reflect.Pointer:
		holder.Set(reflect.New(kind.Elem()))
		holder.Elem().Set(item)
	case reflect.Slice:
		holder = reflect.Append(holder, item)
	case reflect.Array:
		holder.Index(0).Set(item)
	default:
		holder = reflect.MakeMap(kind)
		holder.SetMapIndex(reflect.Zero(kind.Key()), item)
	}
	return holder
}

// wrap puts the field, and each one inside it, into an outer value.
func (f loneField) wrap(put func(reflect.Value) reflect.Value) loneField {
	wrapped := loneField{path: f.path, value: put(f.value)}
	for _, inner := range f.within {
		wrapped.within = append(wrapped.within, inner.wrap(put))
	}
	return wrapped
}

// write gives a line to each field inside f whose description differs from that of what holds it.
func (f loneField) write(out *bytes.Buffer, describe func(any) string) {
	own := describe(f.value.Interface())
	for _, inner := range f.within {
		if text := describe(inner.value.Interface()); text != own {
			fmt.Fprintf(out, "%s: %s\n", inner.path, text)
		}
		inner.write(out, describe)
	}
}

// describeGate says which format a command needs, and what becomes of it under older coordinators.
func describeGate(c Command) string {
	text := fmt.Sprint(c.Needs())
	before := toJSON(c)
	last := before
	for format := NewestCommandVersion(); format >= OldestPeerFormat; format-- {
		trimmed := c.TrimFor(map[string]Member{"a": {CommandVersion: format}})
		if trimmed.Needs() > format {
			break
		}
		if now := toJSON(trimmed); now != last {
			text += fmt.Sprintf(", dropped before %d", format+1)
			last = now
		}
	}
	if toJSON(c) != before {
		text += ", BUT THE CALLER'S COMMAND WAS CHANGED"
	}
	return text
}

func toJSON(c Command) string {
	text, _ := json.Marshal(c) // it has only plain values
	return string(text)
}

// TestEveryFieldKeepsItsFormat sets each field of a command or a view alone. The lines of a released format never
// change, or coordinators of two releases would write different logs and snapshots.
func TestEveryFieldKeepsItsFormat(t *testing.T) {
	var out bytes.Buffer
	commands := listLoneFields("Command", reflect.TypeFor[Command](), nil)
	commands.write(&out, func(c any) string { return describeGate(c.(Command)) })
	views := listLoneFields("View", reflect.TypeFor[View](), nil)
	views.write(&out, func(v any) string { return fmt.Sprint(v.(View).snapshotVersion()) })
	wiretest.Golden(t, "testdata/formats.txt", out.Bytes())
}

// TestReleasedDocumentsKeepTheirBytes reads the commands, snapshots and backups of every format. They come out as they
// went in, apart from the number of the format.
func TestReleasedDocumentsKeepTheirBytes(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(wiretest.Root, "v*", "*"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no golden files: %v", err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		write := writeViewAgain
		if strings.HasPrefix(filepath.Base(file), "command_") {
			write = writeCommandAgain
		} else if filepath.Base(file) == "history.jsonl" {
			continue // TestWireHistory applies it
		}
		again, err := write(text)
		if err != nil || WithoutFormat(again) != WithoutFormat(text) {
			t.Errorf("%s is written again as %.200s (%v)", file, again, err)
		}
	}
}

// formatNumbers matches the version in a document's first line, and a snapshot's checksum, which covers that.
var formatNumbers = regexp.MustCompile(`^\{("v"|"format":"oomfleet-registry","version"):\d+|\{"end":\{"sha256":"\w+"`)

// WithoutFormat returns what a command or a snapshot says, whichever format it was written in.
func WithoutFormat(document []byte) string {
	return strings.TrimSpace(formatNumbers.ReplaceAllString(string(document), ""))
}

// The first release wrote this snapshot, and took its checksum for the state's hash.
func TestTheHashDoesNotDependOnTheFormat(t *testing.T) {
	text, err := os.ReadFile(filepath.Join(wiretest.Root, "v1", "snapshot.jsonl"))
	if err != nil {
		t.Fatal(err)
	}
	view, err := ReadBackup(bytes.NewReader(text))
	if err != nil || view.snapshotVersion() == SnapshotVersion || !bytes.Contains(text, []byte(view.Hash())) {
		t.Errorf("in format %d it has the hash %s (%v)", view.snapshotVersion(), view.Hash(), err)
	}
}

func writeCommandAgain(text []byte) ([]byte, error) {
	c, err := DecodeCommand(text)
	if err != nil {
		return nil, err
	}
	c.Version = c.Needs()
	return EncodeCommand(c)
}

func writeViewAgain(text []byte) ([]byte, error) {
	view, err := ReadBackup(bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	var again bytes.Buffer
	err = view.WriteSnapshot(&again)
	return again.Bytes(), err
}

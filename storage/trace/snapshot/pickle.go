package snapshot

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/bits"
)

// The opcodes of a snapshot, by the names that Python gives them. All of them put
// data on a stack or together there.
const (
	opProto     = 0x80
	opFrame     = 0x95
	opStop      = '.'
	opMark      = '('
	opDict      = '}'
	opList      = ']'
	opNone      = 'N'
	opTrue      = 0x88
	opFalse     = 0x89
	opInt1      = 'K'
	opInt2      = 'M'
	opInt4      = 'J'
	opLong      = 0x8a
	opFloat     = 'G'
	opShortText = 0x8c
	opText      = 'X'
	opTuple0    = ')'
	opTuple1    = 0x85
	opTuple2    = 0x86
	opTuple3    = 0x87
	opTuple     = 't'
	opAppend    = 'a'
	opAppends   = 'e'
	opSetItem   = 's'
	opSetItems  = 'u'
	opMemoize   = 0x94
	opPut       = 'q'
	opLongPut   = 'r'
	opGet       = 'h'
	opLongGet   = 'j'
)

// running are the opcodes by which a pickle runs code or calls for objects.
var running = map[byte]string{
	'c': "GLOBAL", 0x93: "STACK_GLOBAL", 'R': "REDUCE", 'b': "BUILD", 'i': "INST", 'o': "OBJ", 0x81: "NEWOBJ", 0x92: "NEWOBJ_EX",
	0x82: "EXT1", 0x83: "EXT2", 0x84: "EXT4", 'P': "PERSID", 'Q': "BINPERSID",
}

// kind is what a value on the stack is.
type kind uint8

const (
	opaque kind = iota // something of which nobody needs the content
	number
	fraction // n has its bits
	truth
	text
	pair     // a tuple of two numbers
	dict     // n is its record
	list     // n is its collection
	frameRef // a frame of the memo; n is its number
	siteRef  // a list of frames of the memo; n is the number of its site
)

// value is an entry of the stack.
type value struct {
	kind kind
	word word   // of a text
	n, m int64  // m is the second of a pair
	text string // of a text that is no word; empty where it is too long
}

// machine puts a pickle's data together. Records and collections are those of the
// dicts and lists on the stack, in order.
type machine struct {
	in          *input
	copied      io.Reader // the file once more, until its events are counted; may be nil
	stack       []value
	marks       []int
	records     []record
	collections []collection
	memo        []uint32 // kind in the upper 4 bits, then a word or an index
	texts       []string // by index, those of the memo
	words       map[string]word
	stacks      *StackTable
	events      int
	found       int // blocks, segments and events
}

// run executes the whole pickle and returns what it leaves.
func (m *machine) run() (value, error) {
	first, err := m.in.take(2)
	if err != nil || first[0] != opProto || first[1] < 2 || first[1] > 5 {
		return value{}, errors.New("it is not a pickle of protocol 2 to 5")
	}
	for {
		b, err := m.in.take(1)
		if err != nil {
			return value{}, err
		}
		op, start := b[0], m.in.pos()-1
		if op == opStop {
			if len(m.stack) != 1 || len(m.marks) > 0 {
				return value{}, errors.New("the pickle is incomplete")
			}
			return m.stack[0], nil
		}
		if err := m.step(op); errors.Is(err, errCutShort) || errors.Is(err, errObjects) {
			return value{}, err
		} else if err != nil {
			return value{}, fmt.Errorf("%w (at byte %d)", err, m.in.pos()-1)
		}
		if len(m.stack) > maxStack || len(m.marks) > maxMarks {
			return value{}, fmt.Errorf("its data is nested too deeply for a snapshot (at byte %d)", m.in.pos())
		}
		if m.copied != nil && m.events >= countAheadFrom {
			if err := m.countAhead(start); err != nil {
				return value{}, err
			}
		}
		if m.found == 0 && m.in.pos() > maxEmpty {
			return value{}, fmt.Errorf("its first %d bytes contain no allocator data", maxEmpty)
		}
	}
}

func (m *machine) step(op byte) error {
	switch op {
	case opFrame:
		return m.in.skip(8)
	case opMark:
		m.marks = append(m.marks, len(m.stack))
	case opDict:
		m.push(value{kind: dict, n: int64(len(m.records))})
		m.records = append(m.records, record{})
	case opList:
		m.push(value{kind: list, n: int64(len(m.collections))})
		m.collections = append(m.collections, collection{})
	case opNone, opTuple0:
		m.push(value{})
	case opTrue, opFalse:
		m.push(value{kind: truth, n: int64(opFalse - op)})
	case opInt1, opInt2, opInt4, opLong, opFloat:
		return m.number(op)
	case opShortText, opText:
		return m.text(op)
	case opTuple1, opTuple2, opTuple3, opTuple:
		return m.tuple(op)
	case opAppend, opAppends:
		return m.gather(op == opAppends)
	case opSetItem, opSetItems:
		return m.fill(op == opSetItems)
	case opMemoize, opPut, opLongPut:
		return m.remember(op)
	case opGet, opLongGet:
		return m.recall(op)
	default:
		if name := running[op]; name != "" {
			return fmt.Errorf("%w (%s; no code was run), so it is not a memory snapshot; %s", errObjects, name, dumpAdvice)
		}
		return fmt.Errorf("the file is damaged or not a memory snapshot: unexpected pickle instruction %#02x", op)
	}
	return nil
}

func (m *machine) push(v value) { m.stack = append(m.stack, v) }

func (m *machine) number(op byte) error {
	switch op {
	case opInt1, opInt2:
		n, err := m.in.number(int(op-opInt1)/2 + 1)
		m.push(value{kind: number, n: int64(n)})
		return err
	case opInt4:
		n, err := m.in.number(4)
		m.push(value{kind: number, n: int64(int32(n))})
		return err
	case opFloat:
		n, err := m.in.number(8)
		m.push(value{kind: fraction, n: int64(bits.ReverseBytes64(n))})
		return err
	}
	length, err := m.in.number(1)
	if err != nil {
		return err
	}
	b, err := m.in.take(int(length))
	if err != nil {
		return err
	}
	if len(b) > 9 || len(b) == 9 && b[8] != 0 {
		return errors.New("it has a number of more than 64 bits")
	}
	var n uint64
	for i := 0; i < min(len(b), 8); i++ {
		n |= uint64(b[i]) << (8 * i)
	}
	if k := len(b); k > 0 && k < 8 && b[k-1] >= 0x80 {
		n |= math.MaxUint64 << (8 * k)
	}
	m.push(value{kind: number, n: int64(n)})
	return nil
}

func (m *machine) text(op byte) error {
	width := 1
	if op == opText {
		width = 4
	}
	length, err := m.in.number(width)
	if err != nil {
		return err
	}
	if length > maxKept {
		m.push(value{kind: text})
		return m.in.skip(int64(length))
	}
	b, err := m.in.take(int(length))
	if err != nil {
		return err
	}
	w, known := m.words[string(b)]
	v := value{kind: text, word: w}
	if !known {
		v.text = string(b)
		m.stacks.convolution = m.stacks.convolution || isConvolution(v.text)
	}
	m.push(v)
	return nil
}

// operands returns where the values of an instruction begin on the stack: at the last
// mark, which it takes, or else n values from the top. ok is false where they are missing.
func (m *machine) operands(marked bool, n int) (at int, ok bool) {
	base, last := 0, len(m.marks)-1
	if last >= 0 {
		base = m.marks[last]
	}
	if marked {
		m.marks = m.marks[:max(last, 0)]
		return base, last >= 0
	}
	return len(m.stack) - n, len(m.stack)-n >= base
}

var (
	errShort    = errors.New("the file is damaged: a value is missing")
	errCutShort = errors.New("the file is cut short")
	errObjects  = errors.New("this pickle contains Python objects")
)

func (m *machine) tuple(op byte) error {
	at, ok := m.operands(op == opTuple, int(op-opTuple1)+1)
	if !ok {
		return errShort
	}
	var v value
	if parts := m.stack[at:]; len(parts) == 2 && parts[0].kind == number && parts[1].kind == number {
		v = value{kind: pair, n: parts[0].n, m: parts[1].n}
	}
	m.drop(at)
	m.push(v)
	return nil
}

// drop takes values off the stack, and what they stand for.
func (m *machine) drop(at int) {
	records, collections := len(m.records), len(m.collections)
	for _, v := range m.stack[at:] {
		switch v.kind {
		case dict:
			records = min(records, int(v.n))
		case list:
			collections = min(collections, int(v.n))
		}
	}
	clear(m.records[records:])
	clear(m.collections[collections:])
	m.records, m.collections = m.records[:records], m.collections[:collections]
	m.stack = m.stack[:at]
}

// remember puts the value on top into the memo. Picklers number what they put
// there one by one, so that no file can make it larger than itself.
func (m *machine) remember(op byte) error {
	at, n := uint64(len(m.memo)), len(m.stack)
	var err error
	switch op {
	case opPut:
		at, err = m.in.number(1)
	case opLongPut:
		at, err = m.in.number(4)
	}
	if err != nil {
		return err
	}
	if n == 0 || at != uint64(len(m.memo)) || at >= maxMemo {
		return errors.New("the file is damaged: its objects are out of order")
	}
	entry := uint32(0)
	switch v := m.stack[n-1]; {
	case v.kind == text && v.word != otherWord:
		entry = uint32(text)<<28 | uint32(v.word)
	case v.kind == text && len(m.texts) < keptTexts && (len(v.text) <= 64 || isPython(v.text)):
		entry = uint32(text)<<28 | uint32(len(words)+len(m.texts))
		m.texts = append(m.texts, v.text)
	case v.kind == text:
		entry = uint32(text) << 28
	case v.kind == dict:
		m.records[v.n].memo = uint32(at) + 1
	case v.kind == list:
		m.collections[v.n].memo = uint32(at) + 1
	case v.kind == pair && (v.n == 0 || v.m == 0) && uint64(v.n|v.m) < 1<<27: // a pool: its number, and which of the two that is
		entry = uint32(pair)<<28 | uint32((v.n|v.m)<<1|min(v.m, 1))
	}
	if m.crowded(len(m.memo), memoBytes) {
		return errCrowded
	}
	m.memo = append(m.memo, entry)
	return nil
}

// recall puts something of the memo on the stack once more. Of dicts and lists only
// frames and stacks are known again: a snapshot writes the others where they belong.
func (m *machine) recall(op byte) error {
	width := 1
	if op == opLongGet {
		width = 4
	}
	at, err := m.in.number(width)
	if err != nil {
		return err
	}
	if at >= uint64(len(m.memo)) {
		return errors.New("the file is damaged: it refers to an unknown object")
	}
	entry := m.memo[at]
	v := value{kind: kind(entry >> 28)}
	switch i := int(entry & (1<<28 - 1)); v.kind {
	case text:
		if i < len(words) {
			v.word = word(i)
		} else {
			v.text = m.texts[i-len(words)]
		}
	case frameRef, siteRef:
		v.n = int64(i)
	case pair:
		if v.n = int64(i >> 1); i&1 == 1 {
			v.n, v.m = 0, v.n
		}
	}
	m.push(v)
	return nil
}

package postgres

import (
	"encoding/binary"
	"encoding/hex"
	"os"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"
)

// conversation is a section of testdata/conversations.txt.
type conversation struct {
	title    string
	messages []byte
	onlyLeat []string
}

func conversations() (all []conversation) {
	for _, section := range strings.Split(string(must(os.ReadFile("testdata/conversations.txt"))), "\n# ")[1:] {
		lines := strings.Split(strings.TrimSpace(section), "\n")
		c := conversation{title: lines[0]}
		for _, line := range lines[1:] {
			if text, ok := strings.CutPrefix(line, "!= "); ok {
				c.onlyLeat = append(c.onlyLeat, text)
			} else {
				c.messages = append(c.messages, encode(line)...)
			}
		}
		all = append(all, c)
	}
	return all
}

func frame(kind byte, body string) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body)+4)), body...)
}

func numbers[T int16 | uint32](text string) (list []T) {
	for word := range strings.FieldsSeq(text) {
		list = append(list, T(must(strconv.Atoi(word))))
	}
	return list
}

// encode returns the messages for lines of a conversation.
func encode(lines ...string) (data []byte) {
	for _, line := range lines {
		kind, rest, _ := strings.Cut(line, " ")
		parts := strings.SplitN(rest, "|", 3)
		switch kind {
		case "P":
			data = must((&pgproto3.Parse{Name: parts[0], ParameterOIDs: numbers[uint32](parts[1]), Query: parts[2]}).Encode(data))
		case "B":
			data = must(bindOf(strings.Split(rest, "|")).Encode(data))
		case "E":
			data = must((&pgproto3.Execute{Portal: parts[0], MaxRows: numbers[uint32](parts[1])[0]}).Encode(data))
		case "D", "C", "f":
			data = append(data, frame(kind[0], rest+"\x00")...)
		case "S", "H", "d", "c":
			data = append(data, frame(kind[0], must(strconv.Unquote(`"`+rest+`"`)))...)
		case "R":
			data = append(data, frame(rest[0], rest[1:])...)
		case "X":
			end := strings.IndexByte(strings.ReplaceAll(rest, " || ", "    ")+"|", '|')
			data = append(data, encode("P ||"+rest[:end], "D S", "B ||"+rest[end:], "E |0", "S")...)
		default:
			data = append(data, frame('Q', line+"\x00")...)
		}
	}
	return data
}

func bindOf(parts []string) *pgproto3.Bind {
	m := &pgproto3.Bind{DestinationPortal: parts[0], PreparedStatement: parts[1], ResultFormatCodes: numbers[int16](parts[2])}
	for _, text := range parts[3:] {
		value, format := []byte(text), int16(0)
		if digits, ok := strings.CutPrefix(text, "0x"); ok {
			value, format = must(hex.DecodeString(digits)), 1
		} else if text == "NULL" {
			value = nil
		}
		m.Parameters, m.ParameterFormatCodes = append(m.Parameters, value), append(m.ParameterFormatCodes, format)
	}
	return m
}

package sdbus

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
)

// The types of messages, and the codes of the fields in their headers.
const (
	typeCall, typeError, typeSignal = 1, 3, 4

	fieldPath, fieldInterface, fieldMember, fieldError, fieldReplyTo, fieldSignature = 1, 2, 3, 4, 5, 8
)

// call is a call of a method.
type call struct {
	object, of, name string
	// arguments appends values with the types of signature.
	signature string
	arguments func(*encoder)
}

// appendTo appends the message to others.
func (c call) appendTo(messages []byte, serial uint32) ([]byte, error) {
	const littleEndian, noFlags, version, bodySizeAt = 'l', 0, 1, 4
	e := encoder{data: append(messages[len(messages):], littleEndian, typeCall, noFlags, version)}
	e.uint32(0)
	e.uint32(serial)
	field := func(code byte, signature string) {
		e.align(alignStruct)
		e.data = append(e.data, code)
		e.signature(signature)
	}
	e.array(alignStruct, func() {
		field(fieldPath, "o")
		e.text(c.object)
		field(fieldInterface, "s")
		e.text(c.of)
		field(fieldMember, "s")
		e.text(c.name)
		field(fieldSignature, "g")
		e.signature(c.signature)
	})
	e.align(alignStruct)
	headerSize := len(e.data)
	c.arguments(&e)
	order.PutUint32(e.data[bodySizeAt:], uint32(len(e.data)-headerSize))
	return append(messages, e.data...), e.err
}

// reply is the answer to a call.
type reply struct {
	to        uint32
	signature string
	body      decoder
	// failure is set if the call has failed.
	failure error
}

// values returns a decoder for the reply's values, which has an error unless they have some types.
func (r reply) values(signature string) *decoder {
	d := r.body
	if r.signature != signature {
		d.err = cmp.Or(r.failure, errMalformed)
	}
	return &d
}

// readReply returns the next reply. It discards signals, of which a reload sends several for each unit.
func readReply(input *bufio.Reader) (reply, error) {
	const fixedSize, typeAt, bodySizeAt, fieldsSizeAt, maxSize = 16, 1, 4, 12, 1 << 27
	for {
		head, err := input.Peek(fixedSize)
		if err != nil {
			return reply{}, err
		}
		headerSize := fixedSize + (int(order.Uint32(head[fieldsSizeAt:]))+alignStruct-1)/alignStruct*alignStruct
		size, kind := headerSize+int(order.Uint32(head[bodySizeAt:])), head[typeAt]
		if head[0] != 'l' || size > maxSize {
			return reply{}, errMalformed
		}
		if kind == typeSignal {
			_, _ = input.Discard(size) // Peek reports the error
			continue
		}
		message := make([]byte, size)
		if _, err := io.ReadFull(input, message); err != nil {
			return reply{}, err
		}
		return parseReply(kind, decoder{data: message[:headerSize], at: fieldsSizeAt}, decoder{data: message[headerSize:]})
	}
}

func parseReply(kind byte, fields, body decoder) (reply, error) {
	r, errorName := reply{body: body}, ""
	fields.array(alignStruct, func() {
		var text string
		var number uint32
		code := fields.byte()
		switch fields.signature() {
		case "s", "o":
			text = fields.text()
		case "g":
			text = fields.signature()
		case "u":
			number = fields.uint32()
		default:
			fields.err = errMalformed
		}
		switch code {
		case fieldError:
			errorName = text
		case fieldReplyTo:
			r.to = number
		case fieldSignature:
			r.signature = text
		}
	})
	if kind == typeError {
		r.signature, r.failure = "", fmt.Errorf("%s: %s", errorName, body.text())
	}
	return r, fields.err
}

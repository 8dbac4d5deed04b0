package patch

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"mime/quotedprintable"
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

// plainText undoes what mail servers and editors do to a diff: encodings in which "=" is
// "=3D", marks of the encoding before a text, and a last line without its end.
func plainText(text []byte) ([]byte, error) {
	if err := foreign(text); err != nil {
		return nil, err
	}
	const mark = "\uFEFF"
	text = bytes.ReplaceAll(bytes.TrimPrefix(text, []byte(mark)), []byte("\n"+mark), []byte("\n"))
	var out []byte
	for _, m := range messages(text) {
		plain, err := decodeMail(m)
		if err != nil {
			return nil, err
		}
		out = append(out, plain...)
	}
	if !bytes.HasSuffix(out, []byte("\n")) {
		out = append(out, '\n')
	}
	return out, nil
}

// mailStart begins each mail of a mailbox; its header follows.
var mailStart = lazy.Regexp(`(?m)^From \S.*\r?\n[A-Za-z-]+: `)

func messages(text []byte) [][]byte {
	var out [][]byte
	from := 0
	for _, at := range mailStart().FindAllIndex(text, -1) {
		out, from = append(out, text[from:at[0]]), at[0]
	}
	return append(out, text[from:])
}

// Mail is one diff of a mailbox.
type Mail struct {
	Subject string
	Text    []byte
}

var (
	subject   = lazy.Regexp(`(?mi)^Subject:[ \t]*(?:\[[^\]\n]*\][ \t]*)?(.*(?:\n[ \t]+\S.*)*)`)
	beginning = lazy.Regexp(`(?m)^(diff |--- \S|Index: )`) // of a diff
)

// coverLetter is the subject of the mail that introduces a series: "[PATCH v2 0/6] ...".
var coverLetter = lazy.Regexp(`(?mi)^Subject:[ \t]*\[[^\]\n]*\b0+/[0-9]+\]`)

// IsCoverLetter says that a text introduces a series and holds no diff itself.
func IsCoverLetter(text []byte) bool { return coverLetter().Match(text) && !beginning().Match(text) }

// Mails takes a mailbox apart, as git format-patch --stdout writes one, so that each of its
// diffs can be told from the others. What is no mailbox comes back whole. A mail without a
// diff, such as a cover letter, stays with the next one.
func Mails(text []byte) []Mail {
	var out []Mail
	var before []byte
	for _, m := range messages(text) {
		m = append(before, m...)
		if before = m; !beginning().Match(m) {
			continue
		}
		of := subject().FindAllSubmatch(m[:beginning().FindIndex(m)[0]], -1)
		mail := Mail{Text: m}
		if len(of) > 0 {
			mail.Subject = strings.Join(strings.Fields(string(of[len(of)-1][1])), " ") // a long one is folded
		}
		out, before = append(out, mail), nil
	}
	if len(out) == 0 {
		return []Mail{{Text: text}}
	}
	out[len(out)-1].Text = append(out[len(out)-1].Text, before...)
	return out
}

var headerEnd = lazy.Regexp(`\r?\n\r?\n`)

var encoding = lazy.Regexp(`(?mi)^Content-Transfer-Encoding:\s*(\S+)`)

// decodeMail returns a mail with its body as the author wrote it.
func decodeMail(mail []byte) ([]byte, error) {
	end := headerEnd().FindIndex(mail)
	if end == nil {
		return mail, nil
	}
	header, body := mail[:end[1]], mail[end[1]:]
	how := encoding().FindSubmatch(header)
	if how == nil {
		return mail, partsEncoded(body)
	}
	var decoder io.Reader
	switch strings.ToLower(string(how[1])) {
	case "quoted-printable":
		decoder = quotedprintable.NewReader(bytes.NewReader(body))
	case "base64":
		decoder = base64.NewDecoder(base64.StdEncoding, bytes.NewReader(bytes.TrimSpace(body)))
	default:
		return mail, partsEncoded(body)
	}
	plain, err := io.ReadAll(decoder)
	if err != nil {
		return nil, fmt.Errorf("cannot decode the mail body (%w); save the diff as a separate file", err)
	}
	return append(bytes.Clone(header), plain...), nil
}

// partsEncoded refuses a mail of several parts that are encoded one by one.
func partsEncoded(body []byte) error {
	for _, how := range encoding().FindAllSubmatch(body, -1) {
		switch strings.ToLower(string(how[1])) {
		case "quoted-printable", "base64":
			return errors.New("encoded multipart mail is not supported; save the diff as a separate file")
		}
	}
	return nil
}

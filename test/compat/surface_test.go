package compat

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/afloat-project/afloat/api"
	"github.com/afloat-project/afloat/internal/agent/agentcmd"
	"github.com/afloat-project/afloat/internal/cli"
	"github.com/afloat-project/afloat/internal/engine/policy"
	"github.com/afloat-project/afloat/internal/model/wire"
)

// This file is also compiled in a release's tree to write that release's interface.txt.

// surface lists the commands, flags, policy keys, JSON fields and values, reason codes and metrics, one per line.
func surface(internal string) ([]string, error) {
	lines := slices.Concat(commandLines(cli.New()), commandLines(agentcmd.New(nil)), policyLines(policy.Keys()))
	fields := reflect.TypeFor[jsonDocuments]()
	seen := map[reflect.Type]bool{}
	for i := range fields.NumField() {
		seen[fields.Field(i).Type] = true
	}
	for i := range fields.NumField() {
		lines = append(lines, fieldLines(fields.Field(i).Name, fields.Field(i).Type, seen)...)
	}
	declared, err := sourceLines(internal)
	documented, unread := documentedLines(filepath.Join(internal, "../docs/reference"))
	return slices.Compact(slices.Sorted(slices.Values(slices.Concat(lines, declared, documented)))), errors.Join(err, unread)
}

// documentedLines lists the reason codes and metrics of the reference pages.
func documentedLines(dir string) (lines []string, err error) {
	for _, page := range []struct{ kind, name, pattern string }{
		{"code", "codes.md", "(?m)^\\| `([a-z0-9-]+)` \\|"},
		{"metric", "server.md", "`(afloat_\\w+)`"},
		{"metric", "agent.md", "`(afloat_\\w+)`"},
	} {
		text, err := os.ReadFile(filepath.Join(dir, page.name))
		if err != nil && !errors.Is(err, os.ErrNotExist) { // an early release lacks the page
			return nil, err
		}
		for _, match := range regexp.MustCompile(page.pattern).FindAllSubmatch(text, -1) {
			lines = append(lines, page.kind+" "+string(match[1]))
		}
	}
	return lines, nil
}

// jsonDocuments names the requests and responses of the API. The field names appear in
// interface.txt and must stay; the types may be renamed.
type jsonDocuments struct {
	Access          api.Key
	AccessMade      api.CreatedKey
	ActionDurations api.ActionDurations
	AuditHead       api.AuditHead
	AuditPage       api.AuditPage
	Backup          api.BackupRequest
	Brake           api.StopRequest
	Braked          api.StopResult
	Bundle          api.Bundle
	CVEData         api.CVEData
	Cell            api.Cell
	Changed         api.ChangedHosts
	Check           api.DoctorCheck
	Checked         api.PolicyCheck
	Debt            api.RebootDebt
	Disk            api.Disk
	DoRollout       api.ControlRolloutRequest
	Error           api.ErrorResponse
	Explanation     api.Explanation
	Fleet           api.FleetSummary
	Host            api.Host
	HostLabel       api.LabelRequest
	HostMode        api.SetModeRequest
	HostPage        api.HostPage
	HostRevoke      api.RevokeHostRequest
	HostRevoked     api.RevokeHostResult
	Labelling       api.LabelChange
	Lack            api.MissingHosts
	Memory          api.Memory
	Named           api.IDRequest
	Need            api.Alert
	NewAccess       api.CreateKeyRequest
	NewToken        api.CreateTokenRequest
	Now             api.Overview
	Peer            api.Peer
	Quarantined     api.QuarantinedHost
	RetiredPage     api.RetiredPage
	Rollout         api.Rollout
	RolloutDetail   api.RolloutDetail
	RolloutHost     api.RolloutHost
	Running         api.HostGroup
	Shard           api.Shard
	Share           api.HostCount
	Shortfall       api.Shortfall
	SignIn          api.SignInLink
	Spread          api.Spread
	SpreadGroup     api.SpreadGroup
	StartRollout    api.StartRolloutRequest
	Status          api.Status
	Token           api.Token
	TokenMade       api.CreatedToken
	Validity        api.Validity
	Vitals          api.Diagnostics
	Wave            api.Wave
	Withdrawals     api.WithdrawalList
	Report          wire.Report
	Desired         wire.Desired
	JoinRequest     wire.JoinRequest
	JoinReply       wire.JoinReply
	RenewRequest    wire.RenewRequest
	RenewReply      wire.RenewReply
}

func commandLines(cmd *cobra.Command) []string {
	path := cmd.CommandPath()
	lines := []string{"command " + path}
	for _, alias := range cmd.Aliases {
		lines = append(lines, fmt.Sprintf("command %s %s", cmd.Parent().CommandPath(), alias))
	}
	add := func(f *pflag.Flag) {
		lines = append(lines, fmt.Sprintf("flag %s --%s", path, f.Name))
		if f.Shorthand != "" {
			lines = append(lines, fmt.Sprintf("flag %s -%s is --%s", path, f.Shorthand, f.Name))
		}
		if f.NoOptDefVal != "" {
			lines = append(lines, fmt.Sprintf("flag %s --%s takes no value", path, f.Name))
		}
	}
	cmd.LocalFlags().VisitAll(add)
	cmd.InheritedFlags().VisitAll(add)
	for _, sub := range cmd.Commands() {
		lines = append(lines, commandLines(sub)...)
	}
	return lines
}

func policyLines(keys []policy.Key) (lines []string) {
	for _, k := range keys {
		lines = append(append(lines, "policy "+k.Path), policyLines(k.Sub)...)
	}
	return lines
}

// fieldLines lists the JSON fields of a struct with their types. It does not descend into the
// types in stop, which are listed under their own names.
func fieldLines(path string, t reflect.Type, stop map[reflect.Type]bool) (lines []string) {
	for i := range t.NumField() {
		f := t.Field(i)
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		kind, inner := jsonType(f.Type)
		switch {
		case name == "-", !f.IsExported() && !f.Anonymous:
			continue
		case name == "" && f.Anonymous && inner != nil:
			lines = append(lines, fieldLines(path, inner, stop)...)
			continue
		case name == "":
			name = f.Name
		}
		lines = append(lines, fmt.Sprintf("json %s.%s %s", path, name, kind))
		if inner != nil && !stop[inner] {
			stop[inner] = true // ends recursive types
			lines = append(lines, fieldLines(path+"."+name, inner, stop)...)
			delete(stop, inner)
		}
	}
	return lines
}

// jsonType describes how a type is encoded, and returns the struct inside it, if any.
func jsonType(t reflect.Type) (string, reflect.Type) {
	switch p := reflect.PointerTo(t); {
	case t.Kind() == reflect.Pointer:
		return jsonType(t.Elem())
	case t.Kind() == reflect.String, p.Implements(reflect.TypeFor[encoding.TextMarshaler]()):
		return "string", nil
	case p.Implements(reflect.TypeFor[json.Marshaler]()), t.Kind() == reflect.Interface:
		return "custom", nil
	case t.Kind() == reflect.Struct:
		return "object", t
	case t.Kind() == reflect.Slice, t.Kind() == reflect.Array:
		kind, inner := jsonType(t.Elem())
		return "list of " + kind, inner
	case t.Kind() == reflect.Map:
		kind, inner := jsonType(t.Elem())
		return "map of " + kind, inner
	case t.Kind() == reflect.Bool:
		return "bool", nil
	}
	return "number", nil
}

// sourceLines lists what reflection cannot reach: the JSON fields of the commands' unexported
// types, and the values of string enumerations.
func sourceLines(internal string) (lines []string, err error) {
	for _, pkg := range []string{"cli", "cli/*", "agent/agentcmd", "../api", "model/wire", "engine/rollout", "model/fleet", "model/audit"} {
		files, err := filepath.Glob(filepath.Join(internal, pkg, "*.go"))
		if err != nil {
			return nil, err
		}
		for _, path := range slices.DeleteFunc(files, func(f string) bool { return strings.HasSuffix(f, "_test.go") }) {
			file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
			if err != nil {
				return nil, err
			}
			for node := range ast.Preorder(file) {
				if line := declaredBy(node, pkg); line != "" {
					lines = append(lines, line)
				}
				if spec, ok := node.(*ast.TypeSpec); ok && pkg == "../api" && spec.Name.IsExported() {
					lines = append(lines, publicFields(spec)...)
				}
			}
		}
	}
	return lines, nil
}

// publicFields lists the JSON fields of a type of the Go client, whose type names are public too.
func publicFields(spec *ast.TypeSpec) (lines []string) {
	for node := range ast.Preorder(spec.Type) {
		if f, ok := node.(*ast.Field); ok && jsonName(f) != "" {
			if kind := types.ExprString(f.Type); !strings.Contains(kind, "struct{") { // an unnamed struct may gain fields
				lines = append(lines, fmt.Sprintf("api %s.%s %s", spec.Name, jsonName(f), kind))
			}
		}
	}
	return lines
}

// jsonName returns the name in a field's tag, or "".
func jsonName(f *ast.Field) string {
	if f.Tag == nil {
		return ""
	}
	name, _, _ := strings.Cut(reflect.StructTag(strings.Trim(f.Tag.Value, "`")).Get("json"), ",")
	return strings.TrimPrefix(name, "-")
}

func declaredBy(node ast.Node, pkg string) string {
	pkg = strings.TrimSuffix(pkg, "/*") // subpackages are listed under their parent's name
	command := pkg == "cli" || pkg == "agent/agentcmd"
	if f, ok := node.(*ast.Field); ok && command && jsonName(f) != "" {
		return fmt.Sprintf("output %s %s", filepath.Base(pkg), jsonName(f))
	}
	if v, ok := node.(*ast.ValueSpec); ok && !command && v.Type != nil && len(v.Values) == 1 {
		if text, ok := v.Values[0].(*ast.BasicLit); ok && text.Kind == token.STRING {
			return fmt.Sprintf("value %s %s", filepath.Base(pkg), text.Value)
		}
	}
	return ""
}

package sdbus

import (
	"errors"
	"slices"
	"strings"
)

// These are the properties that show prints. systemctl has formats of its own for many others, such as sizes and times.
var (
	// ofAllUnits belong to the interface Unit.
	ofAllUnits = strings.Fields(`Id Names LoadState ActiveState SubState Job InvocationID FragmentPath DropInPaths UnitFileState Transient
		Requires Requisite Wants BindsTo PartOf After RequiredBy WantedBy BoundBy ConsistsOf Triggers TriggeredBy
		StopWhenUnneeded RefuseManualStart RefuseManualStop CanReload ConditionResult ConditionTimestampMonotonic
		InactiveExitTimestampMonotonic ActiveEnterTimestampMonotonic ActiveExitTimestampMonotonic`)
	// ofStart say how a service is started.
	ofStart = strings.Fields(`ExecStartEx ExecStartPre Environment EnvironmentFiles Group SupplementaryGroups AmbientCapabilities WorkingDirectory
		LimitNOFILESoft RuntimeDirectory StateDirectory CacheDirectory LogsDirectory ConfigurationDirectory RootDirectory RootImage BindPaths
		BindReadOnlyPaths TemporaryFileSystem MountImages ExtensionImages DynamicUser PrivateNetwork NetworkNamespacePath NoNewPrivileges
		ProtectSystem ProtectHome ReadOnlyPaths InaccessiblePaths SystemCallFilter RestrictAddressFamilies IPAddressDeny`)
	// ofTypes belong to the interface of each type of unit.
	ofTypes = map[string][]string{
		"service":   slices.Concat(strings.Fields("Result Type User RemainAfterExit NRestarts MainPID PIDFile ExecStart ExecMainStartTimestampMonotonic ExecMainCode ExecMainStatus"), ofStart),
		"socket":    strings.Fields("Result User Accept Listen NRefused"),
		"mount":     strings.Fields("Result Type User Where What"),
		"automount": strings.Fields("Result Where"),
		"timer":     {"Result"},
		"path":      {"Result"},
		"target":    {},
	}
)

const interfacePrefix = "org.freedesktop.systemd1."

// printable reports whether show knows all of some properties.
func printable(names []string) bool {
	unknown := func(name string) bool {
		for _, own := range ofTypes {
			if slices.Contains(own, name) {
				return false
			}
		}
		return !slices.Contains(ofAllUnits, name)
	}
	return len(names) > 0 && !slices.ContainsFunc(names, unknown)
}

// property names a property of an object.
type property struct{ object, of, name string }

// propertiesOf returns those of some properties that a unit has.
func propertiesOf(u listed, names []string) (all []property) {
	kind := typeOf(u.Name)
	for _, name := range names {
		if slices.Contains(ofAllUnits, name) {
			all = append(all, property{u.Object, interfacePrefix + "Unit", name})
		} else if slices.Contains(ofTypes[kind], name) {
			all = append(all, property{u.Object, interfacePrefix + strings.ToUpper(kind[:1]) + kind[1:], name})
		}
	}
	return all
}

// get returns the values of some properties. It fails if systemd is too old to have one.
func (c *conn) get(properties []property) ([]value, error) {
	calls := make([]call, len(properties))
	for i, p := range properties {
		calls[i] = call{p.object, "org.freedesktop.DBus.Properties", "Get", "ss", func(e *encoder) {
			e.text(p.of)
			e.text(p.name)
		}}
	}
	replies, err := c.exchange(calls...)
	values := make([]value, len(replies))
	for i := 0; i < len(replies) && err == nil; i++ {
		values[i], err = valueOf(properties[i].name, replies[i].values("v"))
	}
	return values, err
}

// selected returns the named units, and then those that match the patterns. It has no answer for an alias, or for a unit that
// is not loaded: systemd would load and drop that for each of its properties.
func (c *conn) selected(q query) (units []listed, err error) {
	loaded, err := c.list(q.states, q.names)
	if err != nil {
		return nil, err
	}
	for _, name := range q.names {
		i := slices.IndexFunc(loaded, func(u listed) bool { return u.Name == name })
		if i >= 0 {
			units = append(units, loaded[i])
		} else if !glob().MatchString(name) {
			return nil, errUnsupported
		}
	}
	for _, u := range loaded {
		hasOwnStart := typeOf(u.Name) != "service" && q.asksForStart()
		if ofTypes[typeOf(u.Name)] == nil || hasOwnStart { // sockets and mounts have some of those properties too
			return nil, errUnsupported
		}
		if !slices.Contains(q.names, u.Name) && q.shows(u) {
			units = append(units, u)
		}
	}
	return units, nil
}

func (q query) asksForStart() bool {
	return slices.ContainsFunc(q.properties, func(name string) bool { return slices.Contains(ofStart, name) })
}

// errChanged means that a unit has changed its state while its properties were read.
var errChanged = errors.New("the unit has changed")

// show is "systemctl show --property=...", with the properties in the order of the query. systemctl reads a unit at one
// moment. To match that, show reads the time of the unit's last change before and after the other properties.
func (c *conn) show(q query) (string, error) {
	units, err := c.selected(q)
	if err != nil {
		return "", err
	}
	asked := make([][]property, len(units))
	for i, u := range units {
		lastChange := []property{{u.Object, interfacePrefix + "Unit", "StateChangeTimestampMonotonic"}}
		asked[i] = slices.Concat(lastChange, propertiesOf(u, q.properties), lastChange)
	}
	values, err := c.get(slices.Concat(asked...))
	if err != nil {
		return "", err
	}
	if q.asksForStart() { // a reload leaves that time as it is, and must not give one command the user of another
		if again, err := c.get(slices.Concat(asked...)); err != nil || !slices.EqualFunc(values, again, slices.Equal) {
			return "", errChanged
		}
	}
	blocks := make([]string, len(units))
	for i, own := range asked {
		if blocks[i], err = describe(own, values[:len(own)]); err != nil {
			return "", err
		}
		values = values[len(own):]
	}
	return strings.Join(blocks, "\n"), nil
}

// describe prints the properties of one unit, between the two times of its last change.
func describe(properties []property, values []value) (string, error) {
	last := len(properties) - 1
	if !slices.Equal(values[0], values[last]) {
		return "", errChanged
	}
	var out strings.Builder
	for i := 1; i < last; i++ {
		for _, line := range values[i] {
			if strings.Contains(line, "\n") {
				return "", errUnsupported
			}
			out.WriteString(properties[i].name + "=" + line + "\n")
		}
	}
	return out.String(), nil
}

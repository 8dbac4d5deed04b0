package packages

import (
	"strings"

	"github.com/afloat-project/afloat/internal/base/lazy"
)

var dataStores = lazy.Regexp(`^(` +
	`(mariadb|(community-)?mysql(-community)?|percona-server)[0-9.]*-server(-core)?(-[0-9.]+)?|mariadb|mysqld?|` +
	`postgresql(-[0-9.]+|[0-9]*-server)?|(redis|valkey)[0-9]*(-server)?|slapd|openldap-servers|rabbitmq-server|etcd(-server)?|mongod(b(-org)?-server)?` +
	`)(@.*)?$`)

// DataStore reports whether a binary package or a service is the server of a common data store.
func DataStore(name string) bool {
	return dataStores().MatchString(strings.TrimSuffix(name, ".service"))
}

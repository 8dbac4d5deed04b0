// Package web owns the listeners: HTTPS and the operators' unix socket.
//
// It limits clients, forwards requests to the leader, and hands them to httpapi or ui. Those translate
// between HTTP and the server's methods.
package web

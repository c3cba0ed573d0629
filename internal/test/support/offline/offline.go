// Package offline answers the name look-ups of a test program in memory, so that none reaches the machine's name server.
//
//	func TestMain(m *testing.M) {
//		offline.Resolve(nil)
//		m.Run()
//	}
//
// The hosts file still counts. A child process is covered only if it is the test program itself, so give other programs addresses.
package offline

import (
	"bytes"
	"context"
	"encoding/binary"
	"io"
	"net"
	"net/netip"
	"strings"
)

// Resolve makes the process know only these names, in lower case and with IPv4 addresses. Any other name does not exist. No look-up may
// run during Resolve or restore, so a test that calls it cannot be parallel. Call it outside of a synctest bubble.
func Resolve(names map[string]netip.Addr) (restore func()) {
	before := net.DefaultResolver
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go serve(server, names)
		return client, nil
	}}
	// The first look-up makes a channel of the package net, which must not belong to a bubble.
	_, _ = net.DefaultResolver.LookupHost(context.Background(), "first.invalid.")
	return func() { net.DefaultResolver = before }
}

// serve answers one question, with the framing of TCP (RFC 1035, 4.2.2).
func serve(c net.Conn, names map[string]netip.Addr) {
	defer c.Close()
	var size uint16
	err := binary.Read(c, binary.BigEndian, &size)
	if err != nil {
		return
	}
	question := make([]byte, size)
	_, err = io.ReadFull(c, question)
	if err != nil {
		return
	}
	message := answer(question, names)
	length := binary.BigEndian.AppendUint16(nil, uint16(len(message)))
	_, _ = c.Write(append(length, message...)) // the client may be gone
}

// answer answers a question of Go's resolver (RFC 1035, 4.1).
func answer(question []byte, names map[string]netip.Addr) []byte {
	const header, typeA, noSuchName = 12, 1, 3
	var labels []string
	at := header
	for question[at] != 0 {
		end := at + 1 + int(question[at])
		labels = append(labels, string(question[at+1:end]))
		at = end
	}
	message := bytes.Clone(question[:at+5])                       // to the end of type and class
	copy(message[2:], []byte{0x85, 0x80, 0, 1, 0, 0, 0, 0, 0, 0}) // an authoritative answer with one question and no record
	name := strings.ToLower(strings.Join(labels, "."))
	address, known := names[name]
	switch {
	case !known:
		message[3] |= noSuchName
	case binary.BigEndian.Uint16(question[at+1:]) == typeA:
		message[7] = 1
		message = append(message, 0xC0, header, 0, typeA, 0, 1, 0, 0, 0, 60, 0, 4)
		message = append(message, address.AsSlice()...)
	}
	return message
}

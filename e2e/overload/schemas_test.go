//go:build overload

package overload

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"kaas/e2e/process"
	"kaas/internal/testkit/harness"
)

// slowClientStay is how long a stalled client keeps its connection before it makes another.
const slowClientStay = 5 * time.Second

// schemaClients restarts the broker with the schema registry, and adds its loads.
func (r *run) schemaClients() {
	// The registry reserves a sixteenth of the open files, which the Kafka loads need.
	const mostOpenFiles = 20_000 // a usual hard limit
	openFiles := r.openFiles + r.openFiles/12
	if openFiles > mostOpenFiles {
		r.t.Log("this size has no open files left for the schema registry")
		return
	}
	r.StopCleanly()
	r.openFiles = openFiles
	r.Wrapper = r.cgroup.Command("sh", "-c", fmt.Sprintf(`ulimit -n %d && exec "$0" "$@"`, openFiles))
	address := harness.FreeAddress(r.t)
	r.SchemaRegistryURL = "http://" + address
	r.Settings = append(r.Settings, "schema.registry.listeners="+r.SchemaRegistryURL)
	r.Start()
	r.awaitCoordinators(r.admin())

	// Parsed, the reference takes a sixteenth of the memory, up to the limit of values.
	common := fmt.Sprintf(`{"type":"record","name":"Common","doc":"%s","fields":[],"table":[0%s]}`,
		strings.Repeat(`\"`, 100_000), strings.Repeat(",0", min(int(r.limitMiB)*500, 240_000)))
	process.Must(r.t, r.postSchema("/subjects/common/versions", "AVRO", common, http.StatusOK))
	for n := range 3 * r.factor {
		event := fmt.Sprintf(`{"type":"record","name":"Event%d","fields":[{"name":"c","type":"Common"}]}`, n)
		subject := fmt.Sprint("/subjects/event-", n)
		process.Must(r.t, r.postSchema(subject+"/versions", "AVRO", event, http.StatusOK))
		round := 0
		r.repeat("schema with a large reference", 3*time.Second, func() error {
			round++
			changed := fmt.Sprintf(`%s,"round":%d}`, strings.TrimSuffix(event, "}"), round)
			path := [...]string{subject, subject + "/versions", "/compatibility" + subject + "/versions"}[round%3]
			return r.postSchema(path, "AVRO", changed, http.StatusOK, http.StatusNotFound, http.StatusInternalServerError)
		})
		r.stall("slow reader of a schema", address, "GET "+subject+"/versions/1?format=resolved", "\r\n")
	}
	for range r.factor {
		r.stall("stalled upload", address, "POST /subjects/stalled/versions",
			"Content-Length: 4000000\r\n\r\n"+strings.Repeat(" ", 1<<20))
	}
	r.stall("slow browser", r.HTTPAddress, "GET /console/subject?name=common", "\r\n")
	r.slowParses()
	r.repeat("small schema", 500*time.Millisecond, func() error {
		return r.postSchema("/compatibility/subjects/small/versions", "AVRO", `"int"`, http.StatusOK)
	})
}

func (r *run) slowParses() {
	var properties, fields []string
	for n := range r.limitMiB * 10 {
		properties = append(properties, fmt.Sprintf(`"p%d":{"type":"string"}`, n))
		fields = append(fields, fmt.Sprintf("string field_%[1]d = %[1]d;", n+1))
	}
	for schemaType, text := range map[string]string{
		"JSON":     `{"properties":{` + strings.Join(properties, ",") + "}}",
		"PROTOBUF": `syntax = "proto3"; message M {` + strings.Join(fields, "\n") + "}",
	} {
		r.repeat("slow parse", 3*time.Second, func() error {
			// It is refused as too large once other state has taken the registry's loan.
			return r.postSchema("/compatibility/subjects/wide/versions", schemaType, text, http.StatusOK,
				http.StatusRequestTimeout, http.StatusUnprocessableEntity, http.StatusInternalServerError)
		})
	}
}

// postSchema gives a schema that names the type Common its reference.
func (r *run) postSchema(path, schemaType, text string, statuses ...int) error {
	request := map[string]any{"schemaType": schemaType, "schema": text}
	if strings.Contains(text, `"type":"Common"`) {
		request["references"] = []map[string]any{{"name": "Common", "subject": "common", "version": 1}}
	}
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	client := http.Client{Timeout: loadPatience, Transport: &http.Transport{DisableKeepAlives: true}}
	response, err := client.Post(r.SchemaRegistryURL+path, "application/json", strings.NewReader(string(body)))
	if err != nil {
		return err
	}
	defer response.Body.Close()
	answer, err := io.ReadAll(response.Body)
	if err == nil && !slices.Contains(statuses, response.StatusCode) {
		return fmt.Errorf("%s: status %d: %.300s", path, response.StatusCode, answer)
	}
	return err
}

// stall adds a client that sends the line of a request and what follows its Host, and reads nothing.
func (r *run) stall(load, address, line, rest string) {
	request := []byte(line + " HTTP/1.1\r\nHost: localhost\r\n" + rest)
	r.repeat(load, 0, func() error {
		conn, err := net.DialTimeout("tcp", address, loadPatience)
		if err != nil {
			return err
		}
		defer conn.Close()
		end := time.Now().Add(slowClientStay)
		if err := errors.Join(conn.SetDeadline(end), conn.(*net.TCPConn).SetReadBuffer(4096)); err != nil {
			return err
		}
		_, _ = conn.Write(request) // The broker may leave it unread, or close the connection.
		time.Sleep(time.Until(end))
		return nil
	})
}

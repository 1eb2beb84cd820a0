//go:build unix

package connect_test

import (
	"archive/zip"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/klamm/klamm/internal/foundation/properties"
	"github.com/klamm/klamm/internal/security/keystore"
)

const vendorClass = "com.vendor.QueueSourceConnector"

// TestMain makes this binary the java of its own tests. The suite connect-java has the real one.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "java" {
		fakeJava(os.Args[1:])
		return
	}

	home := check(os.MkdirTemp("", "java-home"))
	defer os.RemoveAll(home)

	bin := filepath.Join(home, "bin")
	check(0, errors.Join(os.Mkdir(bin, 0o700), os.Symlink(check(os.Executable()), filepath.Join(bin, "java"))))
	check(0, os.Setenv("JAVA_HOME", home))
	m.Run()
}

func check[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// fakeJava describes and validates one connector, whose key "pin" is a password. It runs nothing without runJobs.
func fakeJava(arguments []string) {
	if arguments[0] == "-version" {
		fmt.Println(`openjdk version "21.0.1"`)
		return
	}
	if slices.Contains(arguments, "-Xwrong") {
		fmt.Println("Unrecognized option: -Xwrong")
		os.Exit(1)
	}

	keys := check(properties.ReadFile(arguments[len(arguments)-1])).Map()
	store := check(os.ReadFile(keys["listeners.https.ssl.keystore.location"]))
	password := keys["listeners.https.ssl.keystore.password"]

	config := &tls.Config{
		Certificates: check(keystore.KeyPairs(store, password, password)),
		ClientCAs:    x509.NewCertPool(),
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
	for _, authority := range check(keystore.Certificates(store, password)) {
		config.ClientCAs.AddCert(authority)
	}

	if slices.Contains(arguments, runJobs) {
		go fakeJobs(keys)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("PUT /connector-plugins/{class}/config/validate", fakeValidation)
	for pattern, answer := range map[string]string{
		"GET /{$}":                              `{}`,
		"GET /connector-plugins":                `[{"class": "` + vendorClass + `", "type": "source"}]`,
		"GET /connector-plugins/{class}/config": `[{"name": "pin", "type": "PASSWORD"}]`,
	} {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, answer) })
	}

	log.Fatal(http.Serve(check(tls.Listen("tcp", strings.TrimPrefix(keys["listeners"], "https://"), config)), mux))
}

func fakeValidation(w http.ResponseWriter, r *http.Request) {
	var config map[string]string
	check(0, json.NewDecoder(r.Body).Decode(&config))

	if config["fault"] == "validation" {
		os.Exit(0)
	}

	var problems string
	if pin := config["pin"]; pin != "open-sesame" {
		fmt.Printf("ERROR\tcom.vendor\tlogin with %s failed\n", pin)
		problems = fmt.Sprintf(`"%s is wrong"`, pin)
	}

	// Apache Iceberg's sink finds the brokers like this.
	if key := config["worker.key"]; key != "" {
		path := strings.Fields(os.Args[len(os.Args)-1])[0]
		if file, err := properties.ReadFile(path); err != nil || file.Map()[key] == "" {
			problems = fmt.Sprintf(`"%s lacks %s"`, path, key)
		}
	}

	fmt.Fprintf(w, `{"configs": [{"value": {"name": "pin", "value": %q, "errors": [%s]}}]}`, config["pin"], problems)
}

// installJava gives the cluster's workers Apache's worker, and returns their plugin.path, which has no plugin yet.
func (c *cluster) installJava() (pluginPath string) {
	home := c.t.TempDir()
	c.environ = append(c.environ, "KAFKA_HOME="+home)

	const storage = "org.apache.kafka.connect.storage."
	writeJar(c.t, filepath.Join(home, "libs", "connect-runtime.jar"), "storage.Converter",
		storage+"StringConverter", storage+"SimpleHeaderConverter")
	return c.t.TempDir()
}

func addVendor(t *testing.T, pluginPath string) {
	writeJar(t, filepath.Join(pluginPath, "vendor-1.0.jar"), "source.SourceConnector", vendorClass)
}

func writeJar(t *testing.T, path, service string, classes ...string) {
	t.Helper()

	var content bytes.Buffer
	jar := zip.NewWriter(&content)
	fmt.Fprint(check(jar.Create("META-INF/services/org.apache.kafka.connect."+service)), strings.Join(classes, "\n"))
	for _, class := range classes {
		check(jar.Create(strings.ReplaceAll(class, ".", "/") + ".class"))
	}

	err := errors.Join(jar.Close(), os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path+".new", content.Bytes(), 0o600))
	if err := errors.Join(err, os.Rename(path+".new", path)); err != nil {
		t.Fatal(err)
	}
}

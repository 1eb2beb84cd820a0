package spec

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
)

func TestNoSpellingOfAPasswordInAURLIsShown(t *testing.T) {
	passwords := []string{
		"hunter2", "hunter%32", "hunter2%40swordfish", "hunter2/swordfish",
		"hunter2#swordfish", "hunter2?swordfish", "hunter2,swordfish",
		"hunter2@swordfish/x", `hunter2"swordfish`, `hunter2\swordfish`,
		"hunter2 swordfish", "hunter2%zzswordfish", "hunter2\x7fswordfish",
		"hunter2:swordfish", "12,hunter2", "12#hunter2",
	}
	var urls []string
	for _, form := range []string{
		"http://me:PW@host/a", "https://me@corp:PW@host:bad", "tcp://:PW@[::1",
		"http://one:1,http://me:PW@two:2", "me:PW@host:8081",
		"http:/me:PW@host", "http://host/?PASSWORD=PW", "http://host:bad/?a=1&%70asswd=PW&b=2",
		"jdbc:mysql://host/db?password2=PW",
		"jdbc:sqlserver://host;password={PW};a=1", "jdbc:db2://host/db:password=PW;", "jdbc:oracle:thin:me/PW@host:1521:db",
	} {
		for _, password := range passwords {
			urls = append(urls, strings.Replace(form, "PW", password, 1))
		}
	}
	urls = append(urls, "https://hunter2@host/a", "jdbc:mysql://(host=h,password=hunter2)/db", "http://${env:USER}:hunter2@host")

	for _, text := range urls {
		raw := map[string]string{"connection.url": text}
		messages := []string{text, fmt.Sprintf("invalid value %q", text)}
		for part := range strings.SplitSeq(text, ",") {
			messages = append(messages, "no answer from "+part)
		}
		if u, err := url.Parse(text); err != nil {
			messages = append(messages, err.Error())
		} else {
			password, _ := u.User.Password()
			messages = append(messages, u.String(), u.Host, u.Path, password, fmt.Sprint(u.Query()))
		}

		shown := Mask{}.Redact(raw)["connection.url"] + "\n" + Mask{}.Scrub(strings.Join(messages, "\n"), raw)
		if strings.Contains(shown, "hunter") || strings.Contains(shown, "swordfish") || strings.Contains(shown, "%zz") {
			t.Errorf("%q is shown as\n%s", text, shown)
		}
	}
}

func TestTextWithoutAPasswordStaysAsItIs(t *testing.T) {
	for _, text := range []string{
		"https://host:8443/users/a@example.com", "http://[::1]:80/a@b",
		"http://host:80?to=a@example.com", "postgres://me@host/db",
		"http://one:1,http://two:2/a@b", "SELECT * FROM t WHERE (token=5)", "http://me:${env:P}@host?password=${file:/a:b}&n=1",
		"http://${env:U}:${env:P}@host", "jdbc:mysql://host/db?allowPublicKeyRetrieval=true&bypass=1",
	} {
		raw := map[string]string{"schema.registry.url": text}
		if got := (Mask{}).Redact(raw)["schema.registry.url"]; got != text {
			t.Errorf("%s became %s", text, got)
		}
		if got := (Mask{}).Scrub(text, nil); got != text {
			t.Errorf("the message %s became %s", text, got)
		}
	}
}

func TestAShortPasswordIsHiddenInItsURL(t *testing.T) {
	const text = "http://me:pw@host/?token=x"
	got := Mask{}.Scrub("get "+text+" from pw-1", map[string]string{"url": text})
	if want := "get http://me:[hidden]@host/?token=[hidden] from pw-1"; got != want {
		t.Errorf("got %s", got)
	}
}

func TestNoShortPieceOfABrokenPasswordIsShown(t *testing.T) {
	for _, text := range []string{
		"http://me:hunter2/X/Y@host", "http://me:XYZ/X/Y@host", "http://me:X#Y@host", "http://me:X/Y#Z@host",
	} {
		_, err := url.Parse(text)
		if got := (Mask{}).Scrub(err.Error(), map[string]string{"url": text}); strings.ContainsAny(got, "XYZ") {
			t.Errorf("got %s", got)
		}
	}
}

func TestAConnectorsLogAndErrorsLackItsOwnAndTheWorkersPasswords(t *testing.T) {
	w := newWorker(t, "value.converter=Avro", "value.converter.schema.registry.url=http://127.0.0.1/?token=swordfish")
	c, err := w.Parse(sinkWith("password=jdbc:postgresql://host/db?password=hunter%32"))
	if err != nil {
		t.Fatal(err)
	}

	var out bytes.Buffer
	log := c.Env(0, slog.New(slog.NewTextHandler(&out, nil))).Logger.With("a", "hunter2").WithGroup("g")
	log.Warn("hunter2", "error", errors.New("swordfish"), slog.Group("b", "c", []string{"ftp://me:other@host"}), "n", 1)

	const want = `msg=[hidden] a=[hidden] g.error=[hidden] g.b.c=[ftp://me:[hidden]@host] g.n=1`
	if !strings.Contains(out.String(), want) {
		t.Errorf("got %s", &out)
	}
}

func TestErrorsOfAWorkersKeysLackPasswords(t *testing.T) {
	_, err := ParseWorker(map[string]string{"rest.advertised.port": "http://me:hunter2@host"}, "", nil)
	if err == nil || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("got %v", err)
	}
}

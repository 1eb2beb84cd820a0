// Command kerberos.shim is the login of ../suite with Kerberos for franz-go: it writes a record and prints "ok franz-go/GSSAPI".
package main

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/jcmturner/gokrb5/v8/client"
	"github.com/jcmturner/gokrb5/v8/config"
	"github.com/jcmturner/gokrb5/v8/keytab"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/kerberos"
)

func main() {
	if err := run(); err != nil {
		fmt.Println("FAIL franz-go/GSSAPI:", err)
		return
	}
	fmt.Println("ok franz-go/GSSAPI")
}

func run() error {
	conf, err := config.Load(os.Getenv("KRB5_CONFIG"))
	if err != nil {
		return err
	}
	keys, err := keytab.Load(os.Getenv("KERBEROS_KEYTAB"))
	if err != nil {
		return err
	}
	login := kerberos.Auth{Client: client.NewWithKeytab("alice", "EXAMPLE.COM", keys, conf), Service: "kafka"}
	c, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("KERBEROS")), kgo.SASL(login.AsMechanismWithClose()), kgo.AllowAutoTopicCreation())
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	return c.ProduceSync(ctx, &kgo.Record{Topic: "login-franz-go", Value: []byte("x")}).FirstErr()
}

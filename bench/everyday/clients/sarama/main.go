// Command sarama is Sarama's producer with its defaults, and idempotence. The type programs in bench/everyday describes its
// input and output. It is a module of its own, so that Klamm does not depend on Sarama.
package main

import (
	"bufio"
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"

	"github.com/IBM/sarama"
	"github.com/xdg-go/scram"
)

func main() {
	topic := os.Getenv("TOPIC")
	keys := number(os.Getenv("KEYS"))
	values := bytes.Split(must(os.ReadFile(os.Getenv("VALUES"))), []byte("\n"))

	var headers []sarama.RecordHeader
	for i := range number(os.Getenv("HEADERS")) {
		headers = append(headers, sarama.RecordHeader{Key: fmt.Append(nil, "header-", i), Value: fmt.Append(nil, "value-", i)})
	}

	producer := must(sarama.NewSyncProducer([]string{os.Getenv("BROKER")}, settings()))
	sent := 0
	for input := bufio.NewScanner(os.Stdin); input.Scan(); {
		messages := make([]*sarama.ProducerMessage, number(input.Text()))
		for i := range messages {
			value := sarama.ByteEncoder(values[sent%len(values)])
			messages[i] = &sarama.ProducerMessage{Topic: topic, Value: value, Headers: headers}
			if keys > 0 {
				messages[i].Key = sarama.StringEncoder(fmt.Sprint("key-", sent%keys))
			}
			sent++
		}

		check(producer.SendMessages(messages))
		fmt.Println("done")
	}
	check(producer.Close())
}

func settings() *sarama.Config {
	c := sarama.NewConfig()
	c.Producer.Idempotent = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.MaxMessageBytes = number(os.Getenv("LARGEST_REQUEST"))
	c.Net.MaxOpenRequests = 1 // idempotence requires it
	check(c.Producer.Compression.UnmarshalText([]byte(os.Getenv("CODEC"))))

	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("TRUSTED"))))
	identity := must(tls.LoadX509KeyPair(os.Getenv("IDENTITY"), os.Getenv("IDENTITY")))
	c.Net.TLS.Enable = os.Getenv("SECURITY") != "PLAINTEXT"
	c.Net.TLS.Config = &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{identity}}

	c.Net.SASL.Enable = os.Getenv("SECURITY") == "SASL_SSL"
	c.Net.SASL.Mechanism = sarama.SASLTypeSCRAMSHA512
	c.Net.SASL.User = os.Getenv("LOGIN")
	c.Net.SASL.Password = os.Getenv("LOGIN")
	c.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &login{} }
	return c
}

// login is a SCRAM exchange, which Sarama leaves to its users.
type login struct{ *scram.ClientConversation }

// Begin implements sarama.SCRAMClient.
func (l *login) Begin(user, password, authorizationID string) error {
	client, err := scram.SHA512.NewClient(user, password, authorizationID)
	if err != nil {
		return err
	}

	l.ClientConversation = client.NewConversation()
	return nil
}

func number(text string) int { return must(strconv.Atoi(text)) }

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

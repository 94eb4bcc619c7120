// Writes or reads partition 0 of a topic with franz-go. ../kafka_programs.py describes its use.
package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func connect(options ...kgo.Opt) *kgo.Client {
	pem, err := os.ReadFile(os.Getenv("KAFKA_CA"))
	check(err)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(pem)
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP"), ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}),
		kgo.SASL(scram.Auth{User: os.Getenv("KAFKA_USER"), Pass: os.Getenv("KAFKA_PASSWORD")}.AsSha512Mechanism()))...)
	check(err)
	return client
}

func write(topic string) {
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		var records []*kgo.Record
		for i := 1; i < len(words); i += 2 {
			records = append(records, &kgo.Record{Topic: topic, Key: []byte(words[i]), Value: []byte(words[i+1])})
		}
		client := connect(kgo.ProducerBatchCompression(codecs[words[0]]))
		check(client.ProduceSync(context.Background(), records...).FirstErr())
		client.Close()
	}
}

func read(topic string, left int) {
	client := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	for left > 0 {
		fetches := client.PollRecords(context.Background(), left)
		check(fetches.Err())
		for _, record := range fetches.Records() {
			fmt.Printf("%d %s %s\n", record.Offset, record.Key, record.Value)
			left--
		}
	}
}

func main() {
	if os.Args[1] == "write" {
		write(os.Args[2])
		return
	}
	count, err := strconv.Atoi(os.Args[3])
	check(err)
	read(os.Args[2], count)
}

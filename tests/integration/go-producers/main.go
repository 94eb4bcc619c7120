// One long-lived producer of franz-go, Sarama or kafka-go. ../kafka_producers.py describes its use.
// With "read TOPIC COUNT", kafka-go reads as the programs of ../kafka_programs.py do.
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
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	kafkascram "github.com/segmentio/kafka-go/sasl/scram"
	"github.com/twmb/franz-go/pkg/kgo"
	franzscram "github.com/twmb/franz-go/pkg/sasl/scram"
	"github.com/xdg-go/scram"
)

type sender func(topic string, partition int, value string) error

var brokers = strings.Split(os.Getenv("KAFKA_BOOTSTRAP"), ",")
var user, password = os.Getenv("KAFKA_USER"), os.Getenv("KAFKA_PASSWORD")

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func trust() *tls.Config {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("KAFKA_CA"))))
	return &tls.Config{RootCAs: roots}
}

func franzGo() sender {
	client := must(kgo.NewClient(kgo.SeedBrokers(brokers...), kgo.DialTLSConfig(trust()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.SASL(franzscram.Auth{User: user, Pass: password}.AsSha512Mechanism())))
	return func(topic string, partition int, value string) error {
		record := &kgo.Record{Topic: topic, Partition: int32(partition), Value: []byte(value)}
		return client.ProduceSync(context.Background(), record).FirstErr()
	}
}

type saramaLogin struct{ *scram.ClientConversation }

func (login *saramaLogin) Begin(user, password, authorization string) error {
	login.ClientConversation = must(scram.SHA512.NewClient(user, password, authorization)).NewConversation()
	return nil
}

func ibmSarama() sender {
	config := sarama.NewConfig()
	config.Net.TLS.Enable, config.Net.TLS.Config = true, trust()
	config.Net.SASL.Enable, config.Net.SASL.Mechanism = true, sarama.SASLTypeSCRAMSHA512
	config.Net.SASL.User, config.Net.SASL.Password = user, password
	config.Net.SASL.SCRAMClientGeneratorFunc = func() sarama.SCRAMClient { return &saramaLogin{} }
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent, config.Producer.RequiredAcks = true, sarama.WaitForAll
	config.Producer.Partitioner = sarama.NewManualPartitioner
	config.Producer.Return.Successes = true
	producer := must(sarama.NewSyncProducer(brokers, config))
	return func(topic string, partition int, value string) error {
		_, _, err := producer.SendMessage(&sarama.ProducerMessage{Topic: topic, Partition: int32(partition), Value: sarama.StringEncoder(value)})
		return err
	}
}

// It has no idempotence.
func kafkaGo() sender {
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), RequiredAcks: kafka.RequireAll, BatchTimeout: time.Millisecond,
		Balancer:  kafka.BalancerFunc(func(message kafka.Message, _ ...int) int { return message.WriterData.(int) }),
		Transport: &kafka.Transport{TLS: trust(), SASL: must(kafkascram.Mechanism(kafkascram.SHA512, user, password))}}
	return func(topic string, partition int, value string) error {
		return writer.WriteMessages(context.Background(), kafka.Message{Topic: topic, WriterData: partition, Value: []byte(value)})
	}
}

func read(topic string, count int) {
	dialer := &kafka.Dialer{TLS: trust(), SASLMechanism: must(kafkascram.Mechanism(kafkascram.SHA512, user, password))}
	reader := kafka.NewReader(kafka.ReaderConfig{Brokers: brokers, Topic: topic, Dialer: dialer, MaxWait: 200 * time.Millisecond})
	for range count {
		message := must(reader.ReadMessage(context.Background()))
		fmt.Printf("%d %s %s\n", message.Offset, message.Key, message.Value)
	}
}

func main() {
	if os.Args[1] == "read" {
		read(os.Args[2], must(strconv.Atoi(os.Args[3])))
		return
	}
	send := map[string]func() sender{"franz-go": franzGo, "sarama": ibmSarama, "kafka-go": kafkaGo}[os.Args[1]]()
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if err := send(words[1], must(strconv.Atoi(words[2])), words[3]); err != nil {
			fmt.Println("refused", strings.ReplaceAll(err.Error(), "\n", " "))
		} else {
			fmt.Println("ok sent")
		}
	}
}

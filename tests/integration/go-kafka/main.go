// franz-go, driven by lines of text. ../kafka_programs.py describes its use.
package main

import (
	"bufio"
	"context"
	"crypto/md5"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log"
	"math/big"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/aws"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

var codecs = map[string]kgo.CompressionCodec{"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(),
	"snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression()}
var ctx = context.Background()
var members = map[string]func(){} // each makes its member leave

// hashKeys is the list partition_hash_keys of `weirctl stream describe --json`.
func kinesisPartitioner(hashKeys []string) kgo.Partitioner {
	lowest := make([]*big.Int, len(hashKeys))
	for partition, key := range hashKeys {
		lowest[partition], _ = new(big.Int).SetString(key, 10)
	}
	return kgo.BasicConsistentPartitioner(func(string) func(*kgo.Record, int) int {
		return func(record *kgo.Record, count int) int {
			if record.Key == nil {
				return rand.IntN(count)
			}
			digest := md5.Sum(record.Key)
			hash, found := new(big.Int).SetBytes(digest[:]), 0
			for partition, start := range lowest {
				if start.Cmp(hash) <= 0 && start.Cmp(lowest[found]) > 0 {
					found = partition
				}
			}
			return found
		}
	})
}

func must[T any](result T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return result
}

func connect(options ...kgo.Opt) *kgo.Client {
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(must(os.ReadFile(os.Getenv("KAFKA_CA"))))
	login := scram.Auth{User: os.Getenv("KAFKA_USER"), Pass: os.Getenv("KAFKA_PASSWORD")}.AsSha512Mechanism()
	if os.Getenv("KAFKA_MECHANISM") == "AWS_MSK_IAM" {
		login = aws.Auth{AccessKey: os.Getenv("AWS_ACCESS_KEY_ID"), SecretKey: os.Getenv("AWS_SECRET_ACCESS_KEY"),
			SessionToken: os.Getenv("AWS_SESSION_TOKEN")}.AsManagedStreamingIAMMechanism()
	}
	return must(kgo.NewClient(append(options, kgo.SeedBrokers(strings.Split(os.Getenv("KAFKA_BOOTSTRAP"), ",")...),
		kgo.DialTLSConfig(&tls.Config{RootCAs: roots}), kgo.SASL(login))...))
}

func orNil(word string) []byte {
	if word == "null" {
		return nil
	}
	return []byte(word)
}

func shown(data []byte) string {
	if data == nil {
		return "null"
	}
	return string(data)
}

func write(topic string, words []string, option kgo.Opt) error {
	var records []*kgo.Record
	for i := 1; i < len(words); i += 2 {
		records = append(records, &kgo.Record{Topic: topic, Key: orNil(words[i]), Value: orNil(words[i+1]),
			Headers: []kgo.RecordHeader{{Key: "codec", Value: []byte(words[0])}}})
	}
	client := connect(option)
	defer client.Close()
	return client.ProduceSync(ctx, records...).FirstErr()
}

func read(topic string, left int) {
	client := connect(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}}))
	defer client.Close()
	for left > 0 {
		fetches := client.PollRecords(ctx, left)
		for _, record := range must(fetches.Records(), fetches.Err()) {
			fmt.Printf("%d %s %s\n", record.Offset, record.Key, record.Value)
			left--
		}
	}
}

func join(member, topic, group string) (leave func()) {
	owned := map[int32]bool{}
	note := func(isOwned bool) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, changed map[string][]int32) {
			for _, partition := range changed[topic] {
				owned[partition] = isOwned
			}
			line := member + " has"
			for partition, is := range owned {
				if is {
					line += fmt.Sprint(" ", partition)
				}
			}
			fmt.Println(line)
		}
	}
	// A callback for revoked partitions replaces the default one, which commits.
	revoked := func(ctx context.Context, client *kgo.Client, changed map[string][]int32) {
		if err := client.CommitUncommittedOffsets(ctx); err != nil {
			log.Print(err)
		}
		note(false)(ctx, client, changed)
	}
	client := connect(kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic), kgo.OnPartitionsAssigned(note(true)),
		kgo.OnPartitionsRevoked(revoked), kgo.OnPartitionsLost(note(false)))
	polling, stop := context.WithCancel(ctx)
	stopped := make(chan bool)
	go func() {
		for polling.Err() == nil {
			fetches := client.PollFetches(polling)
			fetches.EachError(func(_ string, _ int32, err error) {
				if loss := new(kgo.ErrDataLoss); errors.As(err, &loss) {
					fmt.Println(member, "lost", loss.ResetTo, loss.ConsumedTo)
				} else if polling.Err() == nil {
					log.Print(err)
				}
			})
			for _, record := range fetches.Records() {
				headers := ""
				for _, header := range record.Headers {
					headers += header.Key + "=" + string(header.Value)
				}
				fmt.Println(member, "got", record.Partition, record.Offset, shown(record.Key), shown(record.Value), headers)
			}
		}
		client.Close()
		close(stopped)
	}()
	return func() {
		stop()
		<-stopped
	}
}

func manage(admin *kadm.Client, command, name string, rest []string) (any, error) {
	switch command {
	case "create":
		_, err := admin.CreateTopic(ctx, int32(must(strconv.Atoi(rest[0]))), -1, map[string]*string{rest[1]: &rest[2]}, name)
		return "", err
	case "count":
		topics, err := admin.ListTopics(ctx, name)
		return len(topics[name].Partitions), errors.Join(err, topics.Error())
	case "set":
		results, err := admin.AlterTopicConfigs(ctx, []kadm.AlterConfig{{Name: rest[0], Value: &rest[1]}}, name)
		return "", errors.Join(err, must(results.On(name, nil)).Err)
	case "show":
		results, err := admin.DescribeTopicConfigs(ctx, name)
		for _, config := range must(results.On(name, nil)).Configs {
			if config.Key == rest[0] {
				return config.MaybeValue(), err
			}
		}
		return "", err
	case "delete":
		_, err := admin.DeleteTopic(ctx, name)
		return "", err
	case "offsets":
		offsets, err := admin.FetchOffsets(ctx, name)
		sum := int64(0)
		offsets.Each(func(offset kadm.OffsetResponse) { sum += offset.At })
		return sum, err
	case "forget":
		_, err := admin.DeleteGroup(ctx, name)
		return "", err
	case "grow":
		results, err := admin.UpdatePartitions(ctx, 9, name)
		if result := results[name]; result.Err != nil {
			err = fmt.Errorf("%w %s", result.Err, result.ErrMessage)
		}
		return "", err
	case "trim":
		_, err := admin.DeleteRecords(ctx, kadm.Offsets{name: {0: {Topic: name, At: 1}}})
		return "", err
	}
	return "", errors.New(command)
}

func obey(command, name string, rest []string) (any, error) {
	switch command {
	case "write":
		return "", write(name, rest, kgo.ProducerBatchCompression(codecs[rest[0]]))
	case "write-by-md5":
		return "", write(name, rest, kgo.RecordPartitioner(kinesisPartitioner(strings.Split(rest[0], ","))))
	case "join":
		members[name] = join(name, rest[0], rest[1])
		return "", nil
	case "leave":
		members[name]()
		return "", nil
	case "transact":
		client := connect(kgo.TransactionalID(name))
		defer client.Close()
		return "", client.BeginTransaction()
	}
	client := connect()
	defer client.Close()
	return manage(kadm.NewClient(client), command, name, rest)
}

func main() {
	if os.Args[1] == "read" {
		read(os.Args[2], must(strconv.Atoi(os.Args[3])))
		return
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := strings.Fields(lines.Text())
		if result, err := obey(words[0], words[1], words[2:]); err != nil {
			fmt.Println("refused", strings.ReplaceAll(err.Error(), "\n", " "))
		} else {
			fmt.Println("ok", result)
		}
	}
}

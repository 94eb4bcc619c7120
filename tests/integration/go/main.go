// Makes the delivery stream "go", puts the lines 0 to 999 into it, and is refused what is wrong.
// Endpoint, key and authority come from the environment.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"slices"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/firehose"
	"github.com/aws/aws-sdk-go-v2/service/firehose/types"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func expect(holds bool, what ...any) {
	if !holds {
		log.Fatal(what...)
	}
}

func main() {
	ctx, name := context.Background(), aws.String("go")
	client := firehose.NewFromConfig(must(config.LoadDefaultConfig(ctx)))
	must(client.CreateDeliveryStream(ctx, &firehose.CreateDeliveryStreamInput{
		DeliveryStreamName: name,
		ExtendedS3DestinationConfiguration: &types.ExtendedS3DestinationConfiguration{
			RoleARN:        aws.String("arn:aws:iam::000000000000:role/lake"),
			BucketARN:      aws.String("arn:aws:s3:::raw"),
			BufferingHints: &types.BufferingHints{IntervalInSeconds: aws.Int32(0), SizeInMBs: aws.Int32(1)}}}))
	said := must(client.DescribeDeliveryStream(ctx, &firehose.DescribeDeliveryStreamInput{DeliveryStreamName: name})).DeliveryStreamDescription
	expect(said.DeliveryStreamStatus == types.DeliveryStreamStatusActive && said.CreateTimestamp != nil, "described as ", said)
	names := must(client.ListDeliveryStreams(ctx, &firehose.ListDeliveryStreamsInput{})).DeliveryStreamNames
	expect(slices.Contains(names, *name), "listed: ", names)

	var records []types.Record
	for number := range 1000 {
		records = append(records, types.Record{Data: fmt.Appendf(nil, "%d\n", number)})
	}
	must(client.PutRecord(ctx, &firehose.PutRecordInput{DeliveryStreamName: name, Record: &records[0]}))
	for batch := range slices.Chunk(records[1:], 500) {
		put := must(client.PutRecordBatch(ctx, &firehose.PutRecordBatchInput{DeliveryStreamName: name, Records: batch}))
		expect(*put.FailedPutCount == 0 && len(put.RequestResponses) == len(batch), "put: ", put)
	}

	var missing *types.ResourceNotFoundException
	_, err := client.PutRecord(ctx, &firehose.PutRecordInput{DeliveryStreamName: aws.String("other"), Record: &records[0]})
	expect(errors.As(err, &missing), "a stream that is not there: ", err)
}

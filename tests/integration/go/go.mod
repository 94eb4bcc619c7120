module weir/firehose

go 1.24

require (
	github.com/aws/aws-sdk-go-v2/config v1.33.26
	github.com/aws/aws-sdk-go-v2/service/firehose v1.52.12
)

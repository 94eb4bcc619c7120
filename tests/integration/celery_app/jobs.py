"""The Celery application of ../sqs_clients.py. Its credentials come from the environment."""
import os

import kombu.asynchronous.aws.connection
from celery import Celery

# kombu receives through a client of its own, which ignores AWS_CA_BUNDLE.
kombu.asynchronous.aws.connection.get_cert_path = lambda _: os.environ["AWS_CA_BUNDLE"]

app = Celery(broker=os.environ["WEIR_KINESIS_ENDPOINT"].replace("https:", "sqs:"), task_default_queue=os.environ["QUEUE"], task_acks_late=True,
             broker_transport_options={"region": os.environ["AWS_REGION"], "is_secure": True, "wait_time_seconds": 1})


@app.task(bind=True)
def record(task, path, number):
    if number % 10 == 0 and task.request.retries == 0:
        raise task.retry(countdown=0)
    with open(path, "a", encoding="ascii") as file:
        file.write(f"{number}\n")

# Built only by tests/compat/new_service.py, which copies this folder to broker/gateway/sample.
weir_library(broker_gateway_sample SOURCES sample.c LINK broker_gateway)

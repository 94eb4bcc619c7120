weir_program(weir-library-test SOURCES fixture.c cluster.c consumers.c details.c keys.c queues.c streams.c LINK test_frame weir_client)
weir_program(weir-host-test SOURCES host.c LINK weir_client)

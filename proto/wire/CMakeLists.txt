weir_library(proto_wire SOURCES batch.c call_token.c details.c erased_keys.c filler.c record.c frame.c seqnum.c kpl.c kpl_make.c message_id.c LINK base)

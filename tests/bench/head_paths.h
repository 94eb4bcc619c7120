/* What every request over HTTP/1.1 costs beside its operation. */
#pragma once

/* Reads a PutRecord as an SDK sends it, verifies its signature and writes a response's head. */
void exchange_heads(unsigned times);

weir_library(base
    SOURCES address.c door.c network.c status.c quantity.c nearest.c check.c bytes.c buf_pool.c crc32c.c hash_key.c rng.c trace.c config.c config_value.c sources.c metrics.c
            formats.c gaps.c credentials.c descriptors.c arena.c heap.c text_file.c url.c utf8.c encoding.c printable.c base64.c json.c json_reader.c shard_metrics.c shard_names.c sha256.c hex.c idmap.c date.c
            arrivals.c lock.c metrics_merge.c hash.c hash_index.c random.c json_tree.c hash_keys.c set_aside.c system_cas.c
    LINK PkgConfig::OPENSSL Threads::Threads m)

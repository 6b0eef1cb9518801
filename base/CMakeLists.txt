add_library(torc_base STATIC buf.c chains.c codec.c error.c histogram.c log.c prng.c sha1.c consume.c
            text.c whole_file.c)

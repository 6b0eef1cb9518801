#include "bench/torc_bench/compare.h"

#include "base/error.h"
#include "base/text.h"
#include "bench/torc_bench/comparison.h"
#include "bench/torc_bench/options.h"
#include "bench/torc_bench/output.h"
#include "bench/torc_bench/printable.h"

#include <getopt.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

/* The timeline of a run of a hundred days would fit. */
#define FILE_SIZE_MAX (1u << 30)

struct arguments {
    char **paths;
    size_t count;
    const char *html_path; /* NULL = none */
    bool help;
};

static int complain(const char *subject, const char *text)
{
    char shown[OPTION_NAME_SIZE];
    (void)fprintf(stderr, "torc-bench: %s: %s\n",
                  printable_copy(shown, sizeof(shown), bytes_of(subject)), text);
    return TORC_EINVAL;
}

static bool is_same_file(const char *a, const char *b)
{
    struct stat first;
    struct stat second;
    return stat(a, &first) == 0 && stat(b, &second) == 0 && S_ISREG(first.st_mode) &&
           first.st_dev == second.st_dev && first.st_ino == second.st_ino;
}

static int parse_arguments(struct arguments *arguments, int argc, char **argv)
{
    enum { OPTION_HTML = 256 };
    static const struct option table[] = {{"html", required_argument, NULL, OPTION_HTML},
                                          {"help", no_argument, NULL, 'h'},
                                          {NULL, 0, NULL, 0}};
    char name[OPTION_NAME_SIZE];
    opterr = 0;
    for (int code = 0; (code = getopt_long(argc, argv, ":h", table, NULL)) != -1;) {
        switch (code) {
        case OPTION_HTML: arguments->html_path = optarg; break;
        case 'h': arguments->help = true; return TORC_OK;
        case ':': return complain(argv[optind - 1], "needs a value");
        default: return complain(refused_option_name(argv, name), "compare takes only --html FILE");
        }
    }
    arguments->paths = argv + optind;
    arguments->count = (size_t)(argc - optind);
    if (arguments->count < 2) {
        return complain("compare", "needs two or more files that --json has written");
    }
    for (size_t i = 0; arguments->html_path != NULL && i < arguments->count; i++) {
        if (is_same_file(arguments->html_path, arguments->paths[i])) {
            return complain("--html", "would overwrite one of the runs");
        }
    }
    return TORC_OK;
}

static const char *last_part(const char *path)
{
    const char *slash = strrchr(path, '/');
    return slash != NULL ? slash + 1 : path;
}

/* The file's name, with its folders only if another file has that name too. */
static const char *name_of(const struct arguments *arguments, size_t index)
{
    const char *name = last_part(arguments->paths[index]);
    for (size_t i = 0; i < arguments->count; i++) {
        if (i != index && strcmp(last_part(arguments->paths[i]), name) == 0) {
            return arguments->paths[index];
        }
    }
    return name;
}

static int read_run(struct saved_run *run, const struct arguments *arguments, size_t index)
{
    struct buf text = {0};
    char error[SAVED_RUN_ERROR_SIZE];
    const char *failure = text_read_file(arguments->paths[index], FILE_SIZE_MAX, &text);
    if (failure == NULL &&
        saved_run_init(run, name_of(arguments, index), buf_bytes(&text), error) != TORC_OK) {
        failure = error;
    }
    buf_deinit(&text);
    if (failure != NULL) {
        char path[PATH_MAX];
        (void)fprintf(stderr, "torc-bench: cannot read '%s': %s\n",
                      printable_copy(path, sizeof(path), bytes_of(arguments->paths[index])),
                      failure);
        return TORC_EINVAL;
    }
    return TORC_OK;
}

int compare_files(int argc, char **argv)
{
    struct arguments arguments = {0};
    int result = parse_arguments(&arguments, argc, argv);
    if (result != TORC_OK) {
        return result;
    }
    if (arguments.help) {
        (void)fputs(options_help(), stdout);
        return TORC_OK;
    }
    struct saved_run *runs = calloc(arguments.count, sizeof(*runs));
    if (runs == NULL) {
        return complain("compare", "out of memory");
    }
    for (size_t i = 0; i < arguments.count; i++) {
        if (read_run(&runs[i], &arguments, i) != TORC_OK) {
            result = TORC_EINVAL;
        }
    }
    if (result == TORC_OK) {
        const struct comparison comparison = {runs, arguments.count, TORC_VERSION};
        result = output_write_comparison(&comparison, arguments.html_path);
    }
    for (size_t i = 0; i < arguments.count; i++) {
        saved_run_deinit(&runs[i]);
    }
    free(runs);
    return result;
}

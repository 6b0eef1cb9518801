#include "bench/torc_bench/output.h"

#include "base/error.h"

#include <errno.h>
#include <fcntl.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

static bool is_standard_output(const char *path)
{
    return path != NULL && strcmp(path, "-") == 0;
}

static int complain(const char *option, const char *path, int error_number)
{
    (void)fprintf(stderr, "torc-bench: %s: cannot write '%s': %s\n", option, path,
                  strerror(error_number));
    return TORC_EIO;
}

static int check_file(const char *option, const char *path)
{
    if (path == NULL || is_standard_output(path)) {
        return TORC_OK;
    }
    struct stat status;
    if (stat(path, &status) == 0) {
        if (S_ISDIR(status.st_mode)) {
            return complain(option, path, EISDIR);
        }
        return access(path, W_OK) == 0 ? TORC_OK : complain(option, path, errno);
    }
    const int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (fd < 0) {
        /* A symbolic link may point to a file that is still to be made. */
        return errno == EEXIST ? TORC_OK : complain(option, path, errno);
    }
    (void)close(fd);
    (void)unlink(path);
    return TORC_OK;
}

int output_check(const struct bench_options *options)
{
    const int result = check_file("--json", options->json_path);
    return result == TORC_OK ? check_file("--html", options->html_path) : result;
}

static int print_json(const void *report, FILE *out)
{
    json_t *json = report_json(report);
    if (json == NULL) {
        return TORC_ENOMEM;
    }
    const int dumped = json_dumpf(json, out, JSON_INDENT(2) | JSON_PRESERVE_ORDER);
    json_decref(json);
    return dumped == 0 && fputc('\n', out) != EOF ? TORC_OK : TORC_EIO;
}

static int print_page(const void *report, FILE *out)
{
    return report_html(report, out);
}

static int print_comparison_page(const void *comparison, FILE *out)
{
    comparison_html(comparison, out);
    return TORC_OK;
}

static int write_file(const void *content, const char *option, const char *path,
                      int (*print)(const void *content, FILE *out))
{
    if (path == NULL) {
        return TORC_OK;
    }
    FILE *out = is_standard_output(path) ? stdout : fopen(path, "w");
    if (out == NULL) {
        return complain(option, path, errno);
    }
    int result = print(content, out);
    if (result != TORC_OK || fflush(out) != 0 || ferror(out)) {
        result = complain(option, path, result == TORC_ENOMEM ? ENOMEM : errno);
    }
    if (out != stdout) {
        (void)fclose(out);
    }
    return result;
}

int output_write(const struct report *report)
{
    const struct bench_options *options = report->options;
    const bool is_taken =
        is_standard_output(options->json_path) || is_standard_output(options->html_path);
    report_print(report, is_taken ? stderr : stdout);
    const int json_result = write_file(report, "--json", options->json_path, print_json);
    const int html_result = write_file(report, "--html", options->html_path, print_page);
    return json_result != TORC_OK ? json_result : html_result;
}

int output_write_comparison(const struct comparison *comparison, const char *html_path)
{
    FILE *out = is_standard_output(html_path) ? stderr : stdout;
    comparison_print(comparison, out);
    (void)fflush(out);
    comparison_warn(comparison, stderr);
    return write_file(comparison, "--html", html_path, print_comparison_page);
}

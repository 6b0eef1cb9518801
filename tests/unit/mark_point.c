/*
 * Check writes the place of every assertion that holds to a file, to name it after a crash.
 * Property tests make millions, so after a test's first ones only a sample is written. Linked with
 * --wrap; assertions that fail are not affected.
 */
#define MARKS_IN_FULL 2000
#define MARKS_PER_SAMPLE 1009

void __real__mark_point(const char *file, int line);
void __wrap__mark_point(const char *file, int line);

void __wrap__mark_point(const char *file, int line)
{
    static _Thread_local unsigned long count; /* each test is a process of its own */
    if (++count <= MARKS_IN_FULL || count % MARKS_PER_SAMPLE == 0) {
        __real__mark_point(file, line);
    }
}

#include "tests/sim/real/flash_disk.h"

#include "base/error.h"
#include "tests/sim/real/causes.h"
#include "tests/sim/real/scenario.h"

#include <assert.h>
#include <errno.h>
#include <string.h>

#define SECTOR 512u
#define SLOW_SHARE 0.005     /* of the transfers, while random faults happen */
#define STALL_STEP (10 * MS) /* a stall may be ended early */

static struct device {
    struct flash_faults faults;
    uint64_t time_max;
} devices[NODE_HOSTS];

struct flash_faults *flash_disk_faults(const struct host *host)
{
    return &devices[host->index].faults;
}

void flash_disk_open(void)
{
    devices[host_self()->index] = (struct device){.time_max = chance(0.7) ? 200 : 3 * MS};
}

static struct flash_faults *take_time(const struct buf *file, uint64_t offset, struct bytes data)
{
    struct device *device = &devices[host_self()->index];
    assert(offset % SECTOR == 0 && data.size % SECTOR == 0 && (uintptr_t)data.data % SECTOR == 0);
    assert(offset + data.size <= buf_size(file));
    if (device->faults.delay > 0) {
        causes_note(CAUSE_FLASH, host_self(), device->faults.delay);
    }
    fiber_sleep(draw(20, device->time_max) + device->faults.delay);
    if (scenario.flash == FLASH_TINY && !scenario.is_calm && scenario.phase == PHASE_LOAD &&
        !scenario.is_setting_up && chance(SLOW_SHARE)) {
        trace("fault: a transfer of the flash file is slow at %s", host_self()->name);
        const uint64_t time = draw(10 * MS, PROXY_TIMEOUT);
        causes_note(CAUSE_FLASH, host_self(), time);
        fiber_sleep(time);
    }
    while (world_now() < device->faults.stalled_until) {
        causes_note(CAUSE_FLASH, host_self(), STALL_STEP);
        fiber_sleep(STALL_STEP);
    }
    return &device->faults;
}

static int failure(const char *transfer)
{
    trace("fault: a %s of the flash file fails at %s", transfer, host_self()->name);
    causes_note(CAUSE_FLASH, host_self(), 0);
    errno = EIO;
    return TORC_EIO;
}

int flash_disk_read(const struct buf *file, uint64_t offset, char *out, size_t size)
{
    const struct flash_faults *faults = take_time(file, offset, (struct bytes){out, size});
    const size_t text_size = strlen(faults->bad_text);
    memcpy(out, buf_head(file) + offset, size);
    char *bad = memmem(out, size, faults->bad_text, text_size);
    if (bad != NULL && faults->fails_reads) {
        return failure("read");
    }
    if (bad != NULL && faults->corrupts_reads) {
        trace("fault: a read of the flash file is corrupt at %s", host_self()->name);
        causes_note(CAUSE_FLASH, host_self(), 0);
        for (size_t i = 0; i < (text_size > 0 ? 1 : size); i++) {
            bad[i] ^= 1;
        }
    }
    return TORC_OK;
}

int flash_disk_write(struct buf *file, uint64_t offset, struct bytes data)
{
    struct flash_faults *faults = take_time(file, offset, data);
    if (faults->fails_writes) {
        return failure("write");
    }
    if (faults->lost_writes > 0) {
        trace("fault: a write of the flash file is lost at %s", host_self()->name);
        causes_note(CAUSE_FLASH, host_self(), 0);
        faults->lost_writes--;
    } else {
        memcpy(buf_head(file) + offset, data.data, data.size);
    }
    return TORC_OK;
}

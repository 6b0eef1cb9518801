#include "node/flash/space.h"

#include "base/min_max.h"

#define PAGE_SHIFT_MIN 16
#define PAGE_SHIFT_MAX 24
#define PAGES_WANTED 128
#define FREE_SHARE 32    /* of the pages: with fewer free ones, the collector works */
#define SPARE_SHARE 16   /* of the pages: so many must be free, or be cheap to free */
#define STUBS_PERCENT 75 /* of the memory for keys */

unsigned space_page_shift(uint64_t file_size)
{
    unsigned shift = PAGE_SHIFT_MIN;
    while (shift < PAGE_SHIFT_MAX && file_size >> (shift + 1) >= PAGES_WANTED) {
        shift++;
    }
    return shift;
}

struct space space_survey(uint64_t page_size)
{
    return (struct space){
        .page_size = page_size, .emptiest = FLASH_NO_PAGE, .emptiest_bytes = UINT64_MAX};
}

void space_add_page(struct space *space, uint64_t live_bytes, bool is_free, bool is_busy)
{
    const uint32_t page = space->pages++;
    space->free_pages += is_free;
    space->live_bytes += live_bytes;
    if (is_free || is_busy || live_bytes * 100 > space->page_size * FLASH_COLLECT_PERCENT) {
        return;
    }
    space->collectable_bytes += space->page_size - live_bytes;
    if (live_bytes < space->emptiest_bytes) {
        space->emptiest = page;
        space->emptiest_bytes = live_bytes;
    }
}

bool space_wants_collection(const struct space *space)
{
    return space->emptiest != FLASH_NO_PAGE &&
           space->free_pages <= FLASH_PAGES_FOR_COLLECTOR + space->pages / FREE_SHARE;
}

static int64_t share_of(const struct space *space, int64_t permille)
{
    return (int64_t)(space->page_size * space->pages / 1000) * permille;
}

static int64_t beyond_share(const struct space *space, const struct space_use *use)
{
    return use->primary - share_of(space, use->primary_permille) / 100 * CAPACITY_FLASH_PERCENT;
}

static int64_t lack_of_pages(const struct space *space)
{
    const int64_t wanted = FLASH_PAGES_FOR_COLLECTOR + space->pages / SPARE_SHARE + 1;
    const uint64_t spare = space->free_pages + space->collectable_bytes / space->page_size;
    return (wanted - (int64_t)spare) * (int64_t)space->page_size;
}

/* The values of primary slots whose stubs are too many, if all values have the same size. */
static int64_t beyond_stubs(const struct space_use *use)
{
    const int64_t too_much = use->stubs - use->memory / 100 * STUBS_PERCENT;
    if (too_much <= 0) {
        return 0;
    }
    return (int64_t)((double)use->primary * (double)too_much / (double)use->stubs) + 1;
}

int64_t space_excess(const struct space *space, const struct space_use *use)
{
    return max_i64(max_i64(beyond_share(space, use), lack_of_pages(space)), beyond_stubs(use));
}

int64_t space_capacity(const struct space *space, const struct space_use *use)
{
    const int64_t most = share_of(space, 1000) / 100 * CAPACITY_FLASH_PERCENT;
    const double by_stubs = (double)(use->primary + use->copied) / (double)(use->stubs + 1) *
                            (double)use->memory / 100 * STUBS_PERCENT;
    return use->stubs > 0 && by_stubs < (double)most ? (int64_t)by_stubs : most;
}

bool space_takes_copies(const struct space *space, const struct space_use *use)
{
    return use->copied < share_of(space, 1000 - use->primary_permille);
}

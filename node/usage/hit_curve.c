#include "node/usage/hit_curve.h"

#include "node/store/eviction/evictor.h"
#include "node/store/keys/stamps.h"

#include <math.h>
#include <stdlib.h>

#define BUCKETS 4096
#define ALL_POINTS ((1u << CURVE_POINTS) - 1)
#define WORDS (CURVE_KEYS_MAX / 64)
#define LOOKS_MAX 4       /* for one choice */
#define FRUITLESS_MAX 4   /* tries without a candidate, after which nothing counts as evictable */
#define CHOICES_MAX 64    /* for one key; a model that is far too full shrinks over many keys */
#define SWEEP_KEYS 256    /* that hit_curve_count checks for expiry */
#define TICK_MS 16        /* the unit of expiry times in a model */
#define MODEL_KEYS_MIN 12 /* in the model of today's size, for an estimate */
#define COMMON_ERROR_MAX 0.01 /* of the reads: see baseline_of */
#define REFILL_MISSES_MIN 8   /* before it is believed that clients do not write what they miss */

/* The counts halve in a minute, or sooner if the node has read enough to have turned its keys over:
 * a few reads for each key, but at least enough for a steady estimate. */
#define HALF_LIFE_MS 60000.0
#define HALF_LIFE_READS_MIN 2e6
#define HALF_LIFE_READS_EACH_KEY 8
#define READS_KEPT 2e5 /* never fade, so that a quiet node has a curve too */

static_assert(CURVE_POINTS <= 8, "entry.holders has a bit for each");
static_assert(CURVE_KEYS_MAX % 64 == 0 && CURVE_KEYS_MAX < UINT16_MAX, "see WORDS and entry.next");

const double curve_factors[CURVE_POINTS] = {0.25, 0.5, 0.75, 1, 1.5, 2, 3, 4};

struct entry {
    uint64_t hash;
    uint32_t size;
    uint32_t life;   /* ticks from the write that set the expiry until then; 0 = none */
    uint32_t expiry; /* at the node, as last seen; a tick, as the two below; 0 = none */
    uint16_t next;   /* in its bucket, or among the free entries: an index + 1; 0 = none */
    uint16_t database, slot;
    uint8_t holders;    /* a bit for each model that has the key; 0 = the entry is free */
    bool awaits_refill; /* the node has missed the key, and nobody has written it since */
    struct held {
        uint32_t stamp, expiry;
    } in[CURVE_POINTS];
};

struct model {
    uint64_t bytes, bytes_max;
    uint32_t key_count;
    uint32_t hand;       /* the entry at which the evictor looks next */
    uint64_t has[WORDS]; /* a bit for each entry */
    /* Misses, each weighted by the keys that a sampled key stands for. */
    double lost;   /* of reads that the node has hit */
    double shared; /* of reads that the node has missed too */
    struct eviction eviction;
    struct evictor evictor;
};

struct hit_curve {
    struct curve_setting setting;
    uint32_t threshold;
    uint32_t key_count;
    uint32_t swept; /* the entry that is checked for expiry next */
    uint16_t free;
    uint64_t now_ms, counted_ms;
    uint64_t stamp_ms; /* the time for stamps, which does not follow the wall clock */
    struct curve_totals {
        double reads, misses;        /* of all keys */
        double sampled_misses;       /* the node's misses of sampled keys, weighted as a model's */
        double primary, copied;      /* see hit_curve_note_miss */
        double refill_misses, fills; /* misses of keys with an entry; the writes that followed */
    } totals;
    uint16_t buckets[BUCKETS];
    struct model models[CURVE_POINTS];
    struct entry entries[CURVE_KEYS_MAX];
};

struct hit_curve *hit_curve_create(void)
{
    struct hit_curve *curve = calloc(1, sizeof(*curve));
    for (size_t i = 0; curve != NULL && i < CURVE_POINTS; i++) {
        eviction_init(&curve->models[i].eviction);
        evictor_init(&curve->models[i].evictor, i);
    }
    return curve;
}

void hit_curve_destroy(struct hit_curve *curve)
{
    for (size_t i = 0; curve != NULL && i < CURVE_POINTS; i++) {
        eviction_deinit(&curve->models[i].eviction);
    }
    free(curve);
}

uint32_t hit_curve_threshold(const struct hit_curve *curve)
{
    return curve->threshold;
}

/* ---- time ---- */

/* Ticks wrap round after two years. A later expiry counts as one in half a year. */
#define LIFE_MAX (UINT32_C(1) << 30)

static uint32_t tick_of(uint64_t time_ms)
{
    const uint32_t tick = (uint32_t)(time_ms / TICK_MS);
    return tick == 0 && time_ms != 0 ? 1 : tick;
}

static uint32_t life_of(const struct sampled_use *use)
{
    const uint64_t left_ms = use->expire_at_ms > use->now_ms ? use->expire_at_ms - use->now_ms : 0;
    const uint64_t life = left_ms / TICK_MS + 1;
    return use->expire_at_ms == 0 ? 0 : life < LIFE_MAX ? (uint32_t)life : LIFE_MAX;
}

/* When the key expires if it is written now. */
static uint32_t fresh_expiry(const struct hit_curve *curve, const struct entry *entry)
{
    return entry->life == 0 ? 0 : tick_of(curve->now_ms + (uint64_t)entry->life * TICK_MS);
}

static bool has_expired(const struct hit_curve *curve, uint32_t expiry)
{
    return expiry != 0 && (int32_t)(expiry - tick_of(curve->now_ms)) <= 0;
}

/* ---- entries ---- */

static uint16_t *bucket_of(struct hit_curve *curve, uint64_t hash)
{
    return &curve->buckets[(hash >> 32) % BUCKETS];
}

static uint32_t index_of(const struct hit_curve *curve, const struct entry *entry)
{
    return (uint32_t)(entry - curve->entries);
}

/* The hash for the evictor, which needs all of its bits. Those of the sample have zeros. */
static uint64_t id_of(const struct entry *entry)
{
    return (entry->hash ^ entry->hash >> 32) + entry->database * UINT64_C(0x9e3779b97f4a7c15);
}

static struct entry *find(struct hit_curve *curve, const struct sampled_use *use)
{
    for (uint16_t at = *bucket_of(curve, use->hash); at != 0; at = curve->entries[at - 1].next) {
        struct entry *entry = &curve->entries[at - 1];
        if (entry->hash == use->hash && entry->database == use->database) {
            return entry;
        }
    }
    return NULL;
}

/* A model's evictor walks the entries in order, as the node's walks the hashes. That order must
 * not be the one in which the keys came, or a loop would meet its keys as no node does. */
static void shuffle_free_entries(struct hit_curve *curve)
{
    struct prng prng;
    prng_init(&prng, 1);
    curve->free = 1;
    for (uint16_t i = 1; i < CURVE_KEYS_MAX; i++) {
        struct entry *before = &curve->entries[prng_below(&prng, i)];
        curve->entries[i].next = before->next;
        before->next = (uint16_t)(i + 1);
    }
}

static void free_if_unheld(struct hit_curve *curve, struct entry *entry)
{
    if (entry->holders != 0) {
        return;
    }
    uint16_t *link = bucket_of(curve, entry->hash);
    while (*link != index_of(curve, entry) + 1) {
        assert(*link != 0);
        link = &curve->entries[*link - 1].next;
    }
    *link = entry->next;
    entry->next = curve->free;
    curve->free = (uint16_t)(index_of(curve, entry) + 1);
    curve->key_count--;
}

static bool holds(const struct entry *entry, size_t point)
{
    return (entry->holders >> point & 1) != 0;
}

/* Puts the key into a model that lacks it, or takes it out of one that has it. */
static void toggle(struct hit_curve *curve, struct entry *entry, size_t point)
{
    struct model *model = &curve->models[point];
    const bool leaves = holds(entry, point);
    model->bytes = leaves ? model->bytes - entry->size : model->bytes + entry->size;
    model->key_count = leaves ? model->key_count - 1 : model->key_count + 1;
    model->has[index_of(curve, entry) / 64] ^= UINT64_C(1) << index_of(curve, entry) % 64;
    entry->holders ^= (uint8_t)(1u << point);
}

/* Takes the key out of all models, or of those in which it has expired. The entry stays. */
static void take_out(struct hit_curve *curve, struct entry *entry, bool only_expired)
{
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        if (holds(entry, i) && (!only_expired || has_expired(curve, entry->in[i].expiry))) {
            toggle(curve, entry, i);
        }
    }
}

static void drop(struct hit_curve *curve, struct entry *entry, bool only_expired)
{
    if (entry->holders != 0 && (!only_expired || entry->life != 0)) {
        take_out(curve, entry, only_expired);
        free_if_unheld(curve, entry);
    }
}

static void size_models(struct hit_curve *curve)
{
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        curve->models[i].bytes_max =
            (uint64_t)((double)curve->setting.rooms[i] * curve->threshold * 0x1p-32);
    }
}

static void set_threshold(struct hit_curve *curve, uint32_t threshold)
{
    curve->threshold = threshold;
    size_models(curve);
    for (uint32_t i = 0; i < CURVE_KEYS_MAX; i++) {
        struct entry *entry = &curve->entries[i];
        drop(curve, entry, hit_curve_samples(threshold, entry->hash));
    }
}

/* NULL if making room has taken the key out of the sample. */
static struct entry *add_entry(struct hit_curve *curve, const struct sampled_use *use)
{
    while (curve->key_count == CURVE_KEYS_MAX) {
        set_threshold(curve, curve->threshold - curve->threshold / 8 - 1);
    }
    if (!hit_curve_samples(curve->threshold, use->hash)) {
        return NULL;
    }
    assert(curve->free != 0);
    struct entry *entry = &curve->entries[curve->free - 1u];
    uint16_t *bucket = bucket_of(curve, use->hash);
    curve->free = entry->next;
    *entry = (struct entry){.hash = use->hash, .database = use->database, .next = *bucket};
    *bucket = (uint16_t)(index_of(curve, entry) + 1);
    curve->key_count++;
    return entry;
}

/* ---- evicting ---- */

/* The model's next key, round and round. It must have one. */
static struct entry *next_key(struct hit_curve *curve, struct model *model)
{
    uint32_t word = model->hand / 64;
    uint64_t bits = word < WORDS ? model->has[word] & UINT64_MAX << model->hand % 64 : 0;
    while (bits == 0) {
        word = word + 1 < WORDS ? word + 1 : 0;
        bits = model->has[word];
    }
    model->hand = word * 64 + (uint32_t)__builtin_ctzll(bits) + 1;
    return &curve->entries[model->hand - 1];
}

/* Shows the evictor some keys. An expired key goes at once, as the node's sweep would have it. */
static void look(struct hit_curve *curve, size_t point, const struct entry *spared)
{
    struct model *model = &curve->models[point];
    const bool only_volatile = eviction_only_volatile(curve->setting.policy);
    struct evictor_candidate candidates[EVICTOR_LOOK];
    size_t count = 0;
    for (size_t i = 0; i < EVICTOR_LOOK && model->key_count > 0; i++) {
        struct entry *entry = next_key(curve, model);
        const struct held held = entry->in[point];
        if (entry == spared) {
            continue;
        }
        if (has_expired(curve, held.expiry)) {
            toggle(curve, entry, point);
            free_if_unheld(curve, entry);
        } else if (held.expiry != 0 || !only_volatile) {
            candidates[count++] =
                (struct evictor_candidate){.hash = id_of(entry),
                                           .expire_at_ms = held.expiry,
                                           .stamp = held.stamp,
                                           .size = entry->size,
                                           .slot = (uint16_t)index_of(curve, entry)};
        }
    }
    if (curve->setting.policy != EVICTION_NONE) {
        evictor_offer(&model->evictor, &model->eviction, candidates, count, curve->stamp_ms);
    }
}

/* Evicts the evictor's choice, unless that has changed, or gets another chance. */
static void take_chosen(struct hit_curve *curve, size_t point, const struct entry *spared)
{
    struct model *model = &curve->models[point];
    const struct evictor_candidate *chosen = &model->evictor.chosen;
    struct entry *entry = &curve->entries[chosen->slot];
    struct held *held = &entry->in[point];
    if (entry == spared || !holds(entry, point) || id_of(entry) != chosen->hash ||
        held->stamp != chosen->stamp || held->expiry != chosen->expire_at_ms) {
        return;
    }
    held->stamp = evictor_judge(&model->evictor, &model->eviction);
    if (held->stamp == 0) {
        toggle(curve, entry, point);
        free_if_unheld(curve, entry);
        if (evictor_fit_is_due(&model->evictor, &model->eviction)) {
            eviction_resize(&model->eviction, model->key_count);
        }
    }
}

/* As the node before a write: evicts while the model is full. False: nothing may be evicted. */
static bool make_room(struct hit_curve *curve, size_t point, const struct entry *spared)
{
    struct model *model = &curve->models[point];
    const size_t fruitless_max = curve->setting.policy == EVICTION_NONE ? 1 : FRUITLESS_MAX;
    bool has_found = false;
    for (size_t i = 0; model->bytes > model->bytes_max; i++) {
        if (i == (has_found ? CHOICES_MAX : fruitless_max)) {
            return has_found;
        }
        evictor_begin(&model->evictor, curve->setting.policy);
        /* With a loop, fewer looks than the node's would give quite other hits. */
        size_t looks = 0;
        do {
            look(curve, point, spared);
        } while (++looks < LOOKS_MAX && evictor_must_look(&model->evictor));
        if (model->bytes > model->bytes_max && evictor_pick(&model->evictor, &model->eviction)) {
            has_found = true;
            take_chosen(curve, point, spared);
        }
    }
    return true;
}

static void insert(struct hit_curve *curve, struct entry *entry, size_t point)
{
    if (make_room(curve, point, entry)) {
        struct eviction *eviction = &curve->models[point].eviction;
        entry->in[point] = (struct held){eviction_admit(eviction, id_of(entry), curve->stamp_ms),
                                         fresh_expiry(curve, entry)};
        toggle(curve, entry, point);
    }
}

static inline void touch(struct hit_curve *curve, struct entry *entry, size_t point)
{
    struct eviction *eviction = &curve->models[point].eviction;
    uint32_t *stamp = &entry->in[point].stamp;
    *stamp = curve->setting.policy == EVICTION_S3FIFO
                 ? stamp_after_hit(eviction, *stamp)
                 : eviction_touch(eviction, *stamp, NULL, curve->stamp_ms);
}

/* The usual use: one that changes nothing but the stamps, of a key that all models have. */
static bool touch_in_all(struct hit_curve *curve, struct entry *entry,
                         const struct sampled_use *use)
{
    const bool is_usual = entry != NULL && entry->holders == ALL_POINTS &&
                          (use->flags == USE_HIT || use->flags == USE_WRITE) &&
                          use->size == entry->size && entry->life == 0 && use->expire_at_ms == 0 &&
                          !entry->awaits_refill && curve->setting.policy == EVICTION_S3FIFO;
    if (!is_usual) {
        return false;
    }
#pragma GCC unroll 8
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        entry->in[i].stamp = stamp_after_hit(&curve->models[i].eviction, entry->in[i].stamp);
    }
    return true;
}

/* ---- uses of keys ---- */

static void follow_size(struct hit_curve *curve, struct entry *entry, const struct sampled_use *use)
{
    for (size_t i = 0; entry->size != use->size && i < CURVE_POINTS; i++) {
        if (holds(entry, i)) {
            curve->models[i].bytes = curve->models[i].bytes - entry->size + use->size;
        }
    }
    entry->size = use->size;
    entry->slot = use->slot;
}

/* A model may miss a key that the node has. What the client would do then cannot be seen, but it is
 * likely what clients do after the node's own misses. */
static bool clients_refill(const struct hit_curve *curve)
{
    const struct curve_totals *totals = &curve->totals;
    return totals->refill_misses < REFILL_MISSES_MIN || 4 * totals->fills >= totals->refill_misses;
}

static void note_read(struct hit_curve *curve, struct entry *entry, const struct sampled_use *use)
{
    const double weight = 0x1p32 / curve->threshold;
    const bool is_hit = (use->flags & USE_HIT) != 0;
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        struct model *model = &curve->models[i];
        if (entry != NULL && holds(entry, i)) {
            if ((use->flags & (USE_NO_TOUCH | USE_WRITE)) == 0) {
                touch(curve, entry, i);
            }
        } else if (!is_hit) {
            model->shared += weight;
        } else {
            model->lost += weight;
            if (entry != NULL && (use->flags & USE_WRITE) == 0 && clients_refill(curve)) {
                insert(curve, entry, i);
            }
        }
    }
    curve->totals.sampled_misses += is_hit ? 0 : weight;
    if (!is_hit && entry != NULL && !entry->awaits_refill) {
        entry->awaits_refill = true;
        curve->totals.refill_misses++;
    }
}

/* A write that follows a miss would not have been sent to the models that had the key. */
static void note_write(struct hit_curve *curve, struct entry *entry, const struct sampled_use *use)
{
    const bool is_refill = entry->awaits_refill && (use->flags & USE_MISS) == 0;
    const bool sets_expiry = tick_of(use->expire_at_ms) != entry->expiry;
    curve->totals.fills += entry->awaits_refill;
    entry->awaits_refill = false;
    entry->expiry = tick_of(use->expire_at_ms);
    entry->life = sets_expiry ? life_of(use) : entry->life;
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        if (!holds(entry, i)) {
            insert(curve, entry, i);
        } else if (!is_refill) {
            touch(curve, entry, i);
            entry->in[i].expiry = sets_expiry ? fresh_expiry(curve, entry) : entry->in[i].expiry;
            (void)make_room(curve, i, entry);
        }
    }
}

/* The node has a key that no model knows: it came from a file or another node, or was outside the
 * sample. All models would have had it, except full ones that are smaller than the node. */
static void adopt(struct hit_curve *curve, struct entry *entry, const struct sampled_use *use)
{
    entry->expiry = tick_of(use->expire_at_ms);
    entry->life = life_of(use);
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        if (i >= CURVE_TODAY || curve->models[i].bytes <= curve->models[i].bytes_max) {
            insert(curve, entry, i);
        }
    }
}

void hit_curve_use(struct hit_curve *curve, const struct sampled_use *use)
{
    if (!hit_curve_samples(curve->threshold, use->hash)) {
        return;
    }
    curve->now_ms = use->now_ms;
    curve->stamp_ms = STAMP_START_MS + use->monotonic_ms;
    struct entry *entry = find(curve, use);
    if (touch_in_all(curve, entry, use)) {
        return;
    }
    if ((use->flags & USE_PROTECTED) != 0) {
        if (entry != NULL) {
            drop(curve, entry, false);
        }
        return;
    }
    const bool is_new = entry == NULL;
    if (is_new && use->size > 0 && (entry = add_entry(curve, use)) == NULL) {
        return;
    }
    if (entry != NULL && entry->life != 0) {
        take_out(curve, entry, true);
    }
    if (use->size > 0) {
        follow_size(curve, entry, use);
    }
    if (is_new && entry != NULL && (use->flags & USE_HIT) != 0) {
        adopt(curve, entry, use);
    }
    if ((use->flags & (USE_HIT | USE_MISS)) != 0) {
        note_read(curve, entry, use);
    }
    if (entry != NULL) {
        if ((use->flags & USE_WRITE) != 0) {
            use->size > 0 ? note_write(curve, entry, use) : take_out(curve, entry, false);
        }
        free_if_unheld(curve, entry);
    }
}

void hit_curve_note_miss(struct hit_curve *curve, bool at_replica)
{
    *(at_replica ? &curve->totals.copied : &curve->totals.primary) += 1;
}

void hit_curve_forget(struct hit_curve *curve, const uint64_t *databases)
{
    for (uint32_t i = 0; i < CURVE_KEYS_MAX; i++) {
        struct entry *entry = &curve->entries[i];
        if ((databases[entry->database / 64] >> entry->database % 64 & 1) != 0) {
            drop(curve, entry, false);
        }
    }
    if (curve->key_count == 0 && curve->setting.memory != 0) {
        set_threshold(curve, CURVE_THRESHOLD_MAX);
    }
}

void hit_curve_keep_slots(struct hit_curve *curve,
                          bool (*leads)(const void *context, uint16_t slot), const void *context)
{
    for (uint32_t i = 0; i < CURVE_KEYS_MAX; i++) {
        struct entry *entry = &curve->entries[i];
        if (entry->holders != 0 && !leads(context, entry->slot)) {
            drop(curve, entry, false);
        }
    }
}

/* ---- counts ---- */

static void fade(struct hit_curve *curve, double factor)
{
    struct curve_totals *totals = &curve->totals;
    double *const counts[] = {&totals->sampled_misses, &totals->reads,         &totals->misses,
                              &totals->primary,        &totals->refill_misses, &totals->fills,
                              &totals->copied};
    for (size_t i = 0; i < sizeof(counts) / sizeof(*counts); i++) {
        *counts[i] *= factor;
    }
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        curve->models[i].lost *= factor;
        curve->models[i].shared *= factor;
    }
}

void hit_curve_reset(struct hit_curve *curve)
{
    fade(curve, 0);
}

void hit_curve_set(struct hit_curve *curve, const struct curve_setting *setting)
{
    const struct curve_setting before = curve->setting;
    curve->setting = *setting;
    if (setting->memory != 0 && curve->free == 0 && curve->key_count == 0) {
        shuffle_free_entries(curve); /* only now, so that without --memory they take no pages */
    }
    if (setting->memory == 0 || before.memory == 0) {
        set_threshold(curve, setting->memory == 0 ? 0 : CURVE_THRESHOLD_MAX);
    }
    if (setting->memory != before.memory || setting->policy != before.policy) {
        hit_curve_reset(curve);
        for (size_t i = 0; i < CURVE_POINTS; i++) {
            eviction_set_kind(&curve->models[i].eviction, stamp_kind_of(setting->policy));
        }
    }
    size_models(curve);
}

/* The keys may have become fewer or larger since the threshold fell. It rises slowly, so that the
 * models are filled again meanwhile. */
static void widen_sample(struct hit_curve *curve, double half_lives)
{
    if (curve->setting.memory != 0 && curve->key_count < CURVE_KEYS_MAX / 4) {
        const double wider = (curve->threshold + 1.0) * (1 + half_lives);
        curve->threshold = wider < CURVE_THRESHOLD_MAX ? (uint32_t)wider : CURVE_THRESHOLD_MAX;
        size_models(curve);
    }
}

void hit_curve_count(struct hit_curve *curve, struct curve_counts counts)
{
    struct curve_totals *totals = &curve->totals;
    const bool has_time = curve->counted_ms != 0 && counts.now_ms > curve->counted_ms;
    const double passed_ms = has_time ? (double)(counts.now_ms - curve->counted_ms) : 0;
    const double keys = curve->models[CURVE_TODAY].key_count * 0x1p32 / (curve->threshold + 1.0);
    const double by_reads =
        (double)counts.reads / fmax(HALF_LIFE_READS_MIN, HALF_LIFE_READS_EACH_KEY * keys);
    curve->now_ms = curve->counted_ms = counts.now_ms;
    totals->reads += (double)counts.reads;
    totals->misses += (double)counts.misses;
    /* A primary whose keys are read only at replicas counts no reads itself. */
    const double amount = fmax(totals->reads, curve->models[0].lost);
    if (amount > READS_KEPT) {
        fade(curve, fmax(exp2(-fmax(passed_ms / HALF_LIFE_MS, by_reads)), READS_KEPT / amount));
    }
    for (uint32_t i = 0; i < SWEEP_KEYS; i++) {
        curve->swept = (curve->swept + 1) % CURVE_KEYS_MAX;
        drop(curve, &curve->entries[curve->swept], true);
    }
    widen_sample(curve, by_reads);
}

/* ---- the estimate ---- */

/* What a miss at this node stands for: see hit_curve_note_miss. */
static double all_per_primary(const struct hit_curve *curve)
{
    return curve->totals.primary >= 1 ? 1 + curve->totals.copied / curve->totals.primary : 1;
}

static double misses_of(const struct hit_curve *curve, size_t point)
{
    return curve->models[point].lost + curve->models[point].shared * all_per_primary(curve);
}

/* The misses of the sample today. A small error of today's model is one of all models, such as a
 * sample that is a little too large, and cancels. A large error is its own: where a loop only just
 * fits, a few keys decide. It must not move the other points. */
static double baseline_of(const struct hit_curve *curve)
{
    const double real = curve->totals.sampled_misses * all_per_primary(curve);
    const double error_max = COMMON_ERROR_MAX * curve->totals.reads;
    return fmin(fmax(misses_of(curve, CURVE_TODAY), real - error_max), real + error_max);
}

/* By chance the sample is a little too large or too small, which its misses show beside those of
 * all keys. A greater difference has another cause, such as a hot key that never exists. */
static double correction_of(const struct hit_curve *curve)
{
    const double sampled = baseline_of(curve);
    const double most = 1 + 2 / sqrt(curve->key_count + 1.0);
    return sampled > 0 ? fmin(fmax(curve->totals.misses / sampled, 1 / most), most) : 1;
}

void hit_curve_estimate(const struct hit_curve *curve, struct curve_estimate *out)
{
    const uint32_t key_count = curve->models[CURVE_TODAY].key_count;
    const uint64_t *rooms = curve->setting.rooms;
    size_t first = 0; /* the smaller points have no room for any key */
    while (first < CURVE_TODAY && rooms[first] == 0) {
        first++;
    }
    const bool all_fit = curve->setting.filled <= rooms[first];
    *out = (struct curve_estimate){.reads = curve->totals.reads,
                                   .misses = curve->totals.misses,
                                   .sampled_keys = key_count,
                                   .has_enough_keys = key_count >= MODEL_KEYS_MIN || all_fit,
                                   .too_small_count = curve->setting.too_small_count};
    double *extra = out->extra_misses;
    for (size_t i = 0; i < CURVE_POINTS; i++) {
        const double more = i == CURVE_TODAY ? 0 : misses_of(curve, i) - baseline_of(curve);
        extra[i] = i < first ? out->reads - out->misses : correction_of(curve) * more;
    }
    /* By chance a larger model may miss a little more than a smaller one. That is no advice. */
    for (size_t i = CURVE_TODAY; i > 0; i--) {
        extra[i - 1] = fmax(extra[i - 1], extra[i]);
    }
    for (size_t i = CURVE_TODAY + 1; i < CURVE_POINTS; i++) {
        extra[i] = fmin(extra[i], extra[i - 1]);
    }
}

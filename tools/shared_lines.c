/*
 * A tool for valgrind that finds the cache lines which threads take from each other. bench/lines.py
 * builds and runs it.
 *
 * Valgrind runs one thread at a time, so the order of accesses says nothing about a real machine.
 * The tool assumes the worst order instead. It pairs each store with one access of another thread
 * to the same line, and counts the pair at the instruction that last stored there.
 * Accesses that follow each other closely, as in a copy or a tight loop, count as one.
 *
 * `vgdb begin ID...` starts to count for the threads with these ids of the kernel. `vgdb end`
 * prints the counts, with a line for each instruction.
 */
#include "pub_tool_basics.h"

#include "pub_tool_clreq.h"
#include "pub_tool_debuginfo.h"
#include "pub_tool_gdbserver.h"
#include "pub_tool_hashtable.h"
#include "pub_tool_libcbase.h"
#include "pub_tool_libcproc.h"
#include "pub_tool_machine.h"
#include "pub_tool_mallocfree.h"
#include "pub_tool_threadstate.h"
#include "pub_tool_tooliface.h"

#define LINE_SIZE 64
#define THREADS_MAX 64
#define CLOSE_ACCESSES 128 /* far fewer than a command makes */

/* Accesses of one thread that are in no pair yet. */
struct unpaired {
    ThreadId thread;
    UInt count;
};

/* Both begin as a VgHashNode. */
struct line {
    void *next;
    UWord number;
    struct unpaired stores, loads;
    Addr stored_by;      /* the last instruction */
    ULong touched_at[2]; /* the clock at the last load, and at the last store */
};
struct place {
    void *next;
    Addr instruction;
    ULong pairs;
};

static VgHashTable *lines, *places; /* NULL = nothing is counted */
static Long threads[THREADS_MAX];   /* that are counted; 0 = none */
static Bool is_counted;             /* the running thread */
static ULong clock;                 /* counts accesses */

static void on_switch(ThreadId thread, ULong blocks_done)
{
    static ThreadId last;
    clock += thread == last ? 0 : CLOSE_ACCESSES;
    last = thread;
    const Long id = VG_(gettid)();
    is_counted = False;
    for (Int i = 0; i < THREADS_MAX; i++) {
        is_counted |= threads[i] == id;
    }
}

static void *entry_of(VgHashTable *table, UWord key, SizeT size)
{
    VgHashNode *entry = VG_(HT_lookup)(table, key);
    if (entry == NULL) {
        entry = VG_(calloc)("entry", 1, size);
        entry->key = key;
        VG_(HT_add_node)(table, entry);
    }
    return entry;
}

static Bool take_partner(struct unpaired *others, ThreadId self)
{
    const Bool has_one = others->count > 0 && others->thread != self;
    others->count -= has_one;
    return has_one;
}

static void on_access(Addr address, Addr instruction, UWord is_store)
{
    if (lines == NULL || !is_counted) {
        return;
    }
    const ThreadId self = VG_(get_running_tid)();
    struct line *line = entry_of(lines, address / LINE_SIZE, sizeof(*line));
    const Bool is_close = ++clock - line->touched_at[is_store] <= CLOSE_ACCESSES;
    line->touched_at[is_store] = clock;
    if (is_close) {
        return;
    }
    line->stored_by = is_store ? instruction : line->stored_by;
    if (take_partner(&line->stores, self) || (is_store && take_partner(&line->loads, self))) {
        struct place *place = entry_of(places, line->stored_by, sizeof(*place));
        place->pairs++;
        return;
    }
    struct unpaired *own = is_store ? &line->stores : &line->loads;
    *own = (struct unpaired){self, own->thread == self ? own->count + 1 : 1};
}

static void add_call(IRSB *out, IRExpr *address, Addr instruction, Bool is_store)
{
    IRExpr **arguments =
        mkIRExprVec_3(address, mkIRExpr_HWord(instruction), mkIRExpr_HWord(is_store));
    addStmtToIRSB(out, IRStmt_Dirty(unsafeIRDirty_0_N(
                           0, "on_access", VG_(fnptr_to_fnentry)(on_access), arguments)));
}

static IRSB *instrument(VgCallbackClosure *closure, IRSB *in, const VexGuestLayout *layout,
                        const VexGuestExtents *extents, const VexArchInfo *host, IRType guest_word,
                        IRType host_word)
{
    IRSB *out = deepCopyIRSBExceptStmts(in);
    Addr instruction = 0;
    for (Int i = 0; i < in->stmts_used; i++) {
        IRStmt *statement = in->stmts[i];
        if (statement->tag == Ist_IMark) {
            instruction = statement->Ist.IMark.addr;
        } else if (statement->tag == Ist_Store) {
            add_call(out, statement->Ist.Store.addr, instruction, True);
        } else if (statement->tag == Ist_CAS) {
            add_call(out, statement->Ist.CAS.details->addr, instruction, True);
        } else if (statement->tag == Ist_LLSC) {
            add_call(out, statement->Ist.LLSC.addr, instruction,
                     statement->Ist.LLSC.storedata != NULL);
        } else if (statement->tag == Ist_WrTmp && statement->Ist.WrTmp.data->tag == Iex_Load) {
            add_call(out, statement->Ist.WrTmp.data->Iex.Load.addr, instruction, False);
        }
        addStmtToIRSB(out, statement);
    }
    return out;
}

/* The count, and the function with those that it is inlined into. */
static void print_place(const struct place *place)
{
    const DiEpoch epoch = VG_(current_DiEpoch)();
    InlIPCursor *cursor = VG_(new_IIPC)(epoch, place->instruction);
    VG_(gdb_printf)("%llu", place->pairs);
    do {
        VG_(gdb_printf)("\t%s", VG_(describe_IP)(epoch, place->instruction, cursor));
    } while (VG_(next_IIPC)(cursor));
    VG_(gdb_printf)("\n");
    VG_(delete_IIPC)(cursor);
}

static Bool on_request(ThreadId thread, UWord *arguments, UWord *result)
{
    if (arguments[0] != VG_USERREQ__GDB_MONITOR_COMMAND) {
        return False;
    }
    if (lines != NULL) {
        VG_(HT_ResetIter)(places);
        for (const struct place *place; (place = VG_(HT_Next)(places)) != NULL;) {
            print_place(place);
        }
        VG_(HT_destruct)(lines, VG_(free));
        VG_(HT_destruct)(places, VG_(free));
        lines = NULL;
    }
    HChar *order = (HChar *)arguments[1];
    if (VG_(strncmp)(order, "begin", sizeof("begin") - 1) == 0) {
        order += sizeof("begin") - 1;
        for (Int i = 0; i < THREADS_MAX; i++) {
            threads[i] = VG_(strtoll10)(order, &order);
        }
        lines = VG_(HT_construct)("lines");
        places = VG_(HT_construct)("places");
    }
    *result = True;
    return True;
}

static void on_options_read(void)
{
}

static void on_exit(Int code)
{
}

static void start(void)
{
    VG_(details_name)("shared_lines");
    VG_(details_description)("cache lines that threads take from each other");
    VG_(details_copyright_author)("A part of Torc.");
    VG_(details_bug_reports_to)("Torc's issues");
    VG_(basic_tool_funcs)(on_options_read, instrument, on_exit);
    VG_(track_start_client_code)(on_switch);
    VG_(needs_client_requests)(on_request);
}

VG_DETERMINE_INTERFACE_VERSION(start)

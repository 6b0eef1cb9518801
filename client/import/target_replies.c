/* Waits for the replies on the target's lanes, and counts or reports each one. */
#include "client/import/target_state.h"

#include "client/rules/reply.h"

#include <inttypes.h>

static void handle_value_reply(struct target *target, const struct lane *lane,
                               const struct note *note, const redisReply *reply)
{
    const bool is_key = note->kind == NOTE_KEY;
    const struct tally_place place = {note->database,
                                      {is_key ? note->name : NULL, note->name_size}};
    struct tally *tally = target->options.tally;
    const bool need_not_fit = note->is_evictable && reply_is_error(reply, "OOM");
    char quoted[QUOTE_SIZE];
    if (reply->type != REDIS_REPLY_ERROR) {
        tally->rows[note->value_kind].taken++;
    } else if (reply_is_error(reply, "BUSYKEY")) {
        tally_leave_out(tally, note->value_kind, "the key exists; --replace overwrites it", place);
    } else if (reply_is_error(reply, is_key ? "ERR Bad data format" : "ERR ")) {
        tally_leave_out(tally, note->value_kind, reply->str + strlen("ERR "), place);
    } else if (need_not_fit && target->options.allows_eviction) {
        tally_leave_out(tally, note->value_kind, reply->str, place);
    } else {
        target_note_refusal(target, reply_is_transient(reply));
        (void)job_fail(target->options.job, TORC_EREPLY,
                       "%s refuses %s in database %" PRIu64 ": %.300s%s", lane->link.name,
                       is_key ? job_quote(place.key, quoted) : "a library", note->database,
                       reply->str, need_not_fit ? " (" TARGET_ALLOW_EVICTION_HINT ")" : "");
    }
}

static void handle_command_reply(struct target *target, const struct note *note,
                                 const redisReply *reply)
{
    const struct bytes name = {note->name, note->name_size};
    const bool is_exec = reply->type == REDIS_REPLY_ARRAY && bytes_equal_nocase(name, "exec");
    char quoted[QUOTE_SIZE];
    for (size_t i = 0; i < (is_exec ? reply->elements : 1); i++) {
        const redisReply *part = is_exec ? reply->element[i] : reply;
        if (part->type == REDIS_REPLY_ERROR) {
            target_note_refusal(target, reply_is_transient(part));
            (void)job_fail(target->options.job, TORC_EREPLY,
                           "%s, byte %" PRIu64 ": the cluster refuses %s: %.300s", note->origin,
                           note->offset, job_quote(name, quoted), part->str);
            return;
        }
    }
    if (note->kind == NOTE_COMMAND) {
        target->options.tally->commands++;
    }
}

int target_serve_lane(struct target *target, struct lane *lane)
{
    int result = link_send(&lane->link);
    while (result == TORC_OK && lane_pending(lane) > 0) {
        redisReply *reply = NULL;
        struct note note;
        result = link_take(&lane->link, &reply);
        if (reply == NULL) {
            break;
        }
        memcpy(&note, buf_head(&lane->notes), sizeof(note));
        buf_consume(&lane->notes, sizeof(note));
        lane->answered++;
        if (note.kind == NOTE_KEY || note.kind == NOTE_LIBRARY) {
            handle_value_reply(target, lane, &note, reply);
        } else if (note.kind == NOTE_ROOM) {
            target_note_room(target, reply);
        } else {
            handle_command_reply(target, &note, reply);
        }
        torc_reply_free(reply);
    }
    return target_note_link_result(target, result);
}

/* A crashed machine sends no TCP reset, so the view must tell that the node is down. */
static int check_silent_lane(struct target *target, struct lane *lane)
{
    const struct view *view = target->topology->view;
    if (view != target->newest && !view_has_up(target->newest, &view->nodes[lane->node])) {
        return job_fail(target->options.job, TORC_ETIMEOUT, "%s is down", lane->link.name);
    }
    return link_check_silence(&lane->link);
}

static bool is_busy(const struct lane *lane)
{
    return lane_pending(lane) > 0 || lane->link.borrowed.size > 0;
}

int target_poll_lanes(struct target *target)
{
    const size_t count = target->lane_count;
    int result = TORC_OK;
    for (size_t i = 0; i < count; i++) {
        const struct lane *lane = &target->lanes[i];
        target->events[i] = is_busy(lane) ? link_events(&lane->link) : (struct pollfd){.fd = -1};
    }
    (void)poll(target->events, count, LINK_POLL_MS);
    for (size_t i = 0; i < count && result == TORC_OK; i++) {
        if (target->events[i].revents != 0) {
            result = target_serve_lane(target, &target->lanes[i]);
        } else if (target->events[i].fd >= 0) {
            result = target_note_link_result(target, check_silent_lane(target, &target->lanes[i]));
        }
    }
    return result == TORC_OK ? job_check(target->options.job) : result;
}

int target_drain(struct target *target)
{
    int result = TORC_OK;
    for (size_t i = 0; i < target->lane_count; i++) {
        while (result == TORC_OK && lane_pending(&target->lanes[i]) > 0) {
            result = target_poll_lanes(target);
        }
    }
    if (result != TORC_OK) {
        return result;
    }
    if (target->refused) {
        return TORC_EREPLY;
    }
    target->doubted_ms = 0;
    return TORC_OK;
}

/*
 * Computes the pins that `move` and `unpin` ask for. If `move` names only the primary, a slot that
 * goes back to the ring's own owners loses its pin, since it needs none there. If it names all
 * owners, the slot always gets a pin. Pure.
 */
#ifndef TORC_CLIENT_RING_PIN_CHANGE_H
#define TORC_CLIENT_RING_PIN_CHANGE_H

#include "client/ring/shared/options.h"
#include "ring/view/view.h"

/* No change may be under way in `view`. *out gets all pins of the next ring; they are the view's if
 * there is nothing to do. 0, an error of node_name_find, TORC_ENOTFOUND if there is no such group,
 * TORC_EINVAL if the nodes are not one for each copy, or TORC_EAGAIN if the move is refused.
 * `error` gets one line. */
int pin_change_create(struct pins *out, const struct view *view,
                      const struct change_request *request,
                      char error[RING_ERROR_SIZE]) TORC_MUST_USE;

/* Changes a slot's owners as `move` with one node does. All are indexes into view->nodes. */
void pin_change_make_primary(const struct view *view, uint16_t *owners, size_t count, size_t node);

/* Why a pin cannot make the node a primary, such as "has no weight"; NULL if it can. Static. */
const char *pin_change_why_unfit(const struct view_node *node);

#endif

/*
 * Where torc.h finds the error codes inside the source tree. The installed torc/error.h is
 * base/error.h itself: the codes are written once.
 */
#ifndef TORC_ERROR_H
#define TORC_ERROR_H

/* By a relative path, since a project that contains this one may have its own base/error.h. */
#include "../../../base/error.h"

#endif

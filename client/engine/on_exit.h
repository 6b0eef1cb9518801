/*
 * The program's functions may throw a C++ exception, or end their thread, and a thread that waits
 * may be cancelled (cancellation.h). A variable with ON_EXIT(function) has that function called
 * with its address, however its block is left. The library is compiled with -fexceptions for that.
 */
#ifndef TORC_CLIENT_ENGINE_ON_EXIT_H
#define TORC_CLIENT_ENGINE_ON_EXIT_H

#define ON_EXIT(function) __attribute__((cleanup(function), unused))

#endif

# The simulator of real nodes: docs/internals/proof.md. The node's sources are built a second time, with 64
# slots, so that a view costs little, and with helpers that take over after little work.
set(top ${PROJECT_SOURCE_DIR})
file(GLOB_RECURSE node_sources CONFIGURE_DEPENDS ${top}/ring/*.c ${top}/rdb/*.c ${top}/replication/*.c
     ${top}/node/*.c)
list(REMOVE_ITEM node_sources ${top}/node/main.c ${top}/node/os/signals.c)
add_library(torc_sim_node STATIC ${node_sources})
target_compile_definitions(torc_sim_node PUBLIC SLOT_BITS=6 PLACEMENT_TOKENS_PER_UNIT=32
                           CALL_STEPS_MAX=48 STREAM_BLOCK_SIZE=256u STREAM_BACKLOG_SIZE_SHORT=16384u
                           STREAM_STAGES_SIZE=2048u DICTIONARY_SIZE=8192u)
# So that a few writes fill batches and generations, and meet a checkpoint.
target_compile_definitions(torc_sim_node PUBLIC DISK_BATCH_SIZE=1024u DISK_READ_SIZE=4096u
                           DISK_SYNC_BYTES=32768u DISK_ROOM_KEPT=4096u DISK_GENERATION_BYTES_MIN=8192u
                           DISK_RESERVE=32768u CHECKPOINT_SLICE_BYTES=512u CHECKPOINT_QUEUE_BYTES=16384u)
# So that refills wait for disks, and would break the log otherwise. Both are 1/32 of the real sizes.
set_source_files_properties(${top}/replication/disk/refill_credit.c ${top}/node/core/disk.c PROPERTIES
                            COMPILE_DEFINITIONS "REFILL_QUEUE_BYTES=524288u;DISK_QUEUE_BYTES_MAX=2097152u")
set_source_files_properties(${top}/replication/copy_primary.c PROPERTIES COMPILE_DEFINITIONS
                            COPY_WHOLE_STEP=8192u) # so that what a fetch has under way fits that queue
# So that samples take little of a --memory of 4 MiB, and meet their limits.
file(GLOB usage_sources CONFIGURE_DEPENDS ${top}/node/usage/*.c)
set_source_files_properties(${usage_sources} PROPERTIES
                            COMPILE_DEFINITIONS "CURVE_KEYS_MAX=64;SAMPLE_QUEUE_SIZE=32;PREFIX_ROWS_MAX=24;PART_PLACES_MAX=4")
set_source_files_properties(${top}/node/transactions/commit/open_scripts.c PROPERTIES
                            COMPILE_DEFINITIONS OPEN_SCRIPTS_MAX=2) # so that scripts queue
set_source_files_properties(${top}/node/transactions/commit/coordinator.c PROPERTIES
                            COMPILE_DEFINITIONS HOME_ACTIVE_MAX=3) # so that transactions are parked
# So that a transaction over a dozen slots takes a turn for memory, and a long one sends its steps in parts.
set_source_files_properties(${top}/node/transactions/commit/step_room.c
                            ${top}/node/transactions/commit/step_requests.c
                            ${top}/node/transactions/commit/long_work.c PROPERTIES
                            COMPILE_DEFINITIONS "TURN_BYTES_MIN=16384u;LONG_STEPS_MAX=4")
set_source_files_properties(${top}/node/transactions/plan/large_inputs.c PROPERTIES
                            COMPILE_DEFINITIONS SMALL_INPUT_BYTES_MAX=256) # so that inputs stay in their slots
set_source_files_properties(${top}/node/transactions/blocking/pop_queue.c PROPERTIES
                            COMPILE_DEFINITIONS POPS_ADMITTED_MAX=2) # so that pops queue
set_source_files_properties(${top}/node/replicas/histories.c ${top}/replication/effect_history.c
                            PROPERTIES COMPILE_DEFINITIONS # so that most slots have a history
                            "HISTORY_SLOT_BYTES_MIN=64;HISTORY_USUAL_BYTES_MIN=2048;HISTORY_BLOCK_BYTES=512")
# So that clients and streams move often.
set_source_files_properties(${top}/node/core/balance.c ${top}/node/core/balancer.c
                            ${top}/node/requests/client/client_move.c PROPERTIES COMPILE_DEFINITIONS
                            "BALANCE_CALM_ROUNDS=3u;BALANCE_ROUND_US=20000;MOVE_COMMANDS_MIN=1")
set_source_files_properties(${top}/node/core/headroom.c PROPERTIES
                            COMPILE_DEFINITIONS WORK_FREE_BYTES=131072) # for a --memory of 4 MiB
set_source_files_properties(${top}/node/named_parts.c PROPERTIES COMPILE_DEFINITIONS # as in system.c
                            "EMPTY_NODE_BYTES=131072u;WORKER_BYTES=0u;LINK_BYTES=0u")
# So that buffers and windows take the same share of a --memory of 4 MiB as they really do of 64 MiB.
set_source_files_properties(${top}/node/flash/file.c ${top}/node/flash/reads.c
                            ${top}/node/replicas/refills.c PROPERTIES COMPILE_DEFINITIONS
                            "BUFFER_SIZE=16384u;TAKEN_BYTES_MIN=32768u;WINDOW_BYTES_MIN=32768u")
set_source_files_properties(${top}/node/replicas/snapshot.c PROPERTIES
                            COMPILE_DEFINITIONS # so that writes meet its scan, and its reads fit 4 MiB
                            "SNAPSHOT_STEP_BYTES=256u;FLASH_READS_BYTES=131072u")
target_compile_options(torc_sim_node PRIVATE -O1 -g1 -include ${CMAKE_CURRENT_SOURCE_DIR}/atomics.h)
if(TORC_FUZZ)
  # The fuzzer runs the nodes in a child process, and gets only the counters of edges back.
  target_compile_options(torc_sim_node PUBLIC -fno-sanitize-coverage=trace-cmp,indirect-calls,stack-depth)
endif()
set_target_properties(torc_sim_node PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # or lint reads it twice
# All that the node links but libev, which event_loop.c replaces.
pkg_check_modules(NODE_LIBRARIES REQUIRED IMPORTED_TARGET liburing libmicrohttpd libpcre2-8)
target_link_libraries(torc_sim_node PUBLIC torc_base torc_pem PkgConfig::NODE_LIBRARIES Lua
                      PkgConfig::HIREDIS PkgConfig::JANSSON PkgConfig::OPENSSL PkgConfig::ZSTD
                      PkgConfig::UTF8PROC ${LIBSTEMMER} PkgConfig::XXHASH m)

file(GLOB sources CONFIGURE_DEPENDS *.c)
add_executable(sim_real ${sources})
target_link_libraries(sim_real PRIVATE torc_sim_node)
target_compile_options(sim_real PRIVATE -O1 -U_FORTIFY_SOURCE) # it forbids jumps between stacks
if(TORC_FUZZ)
  target_compile_options(sim_real PRIVATE -fno-sanitize=fuzzer-no-link) # only the node's edges count
endif()
target_link_options(sim_real PRIVATE -no-pie) # so that addr2line knows the addresses of a stack

# The linker sends calls of each function that is defined with REPLACE to that definition.
set(replacing abandoned.c bad_nodes.c balancing.c busy_nodes.c command_time.c commits.c compared_copies.c
              compression.c disk.c
              evictions.c flash.c given_up.c merges.c network.c planted.c planted_files.c planted_order.c
              planted_searches.c rebuilds.c silences.c
              planted_shortcuts.c signals.c starvation.c state_files.c surges.c system.c tenant_sizes.c tenants.c
              threads.c wait_counts.c waiting_requests.c waits.c zone_reads.c)
set_property(DIRECTORY APPEND PROPERTY CMAKE_CONFIGURE_DEPENDS ${replacing})
foreach(source ${replacing})
  file(STRINGS ${source} lines REGEX "^REPLACE\\(")
  list(TRANSFORM lines REPLACE "^REPLACE\\([^,]+, ([A-Za-z0-9_]+),.*" "-Wl,--wrap=\\1")
  target_link_options(sim_real PRIVATE ${lines})
endforeach()

# A seed takes about 0.15 s, three times as much on ordinary machines, and ten times as much under sanitizers.
set(shard_seeds 128)
set(short_seeds 40)
set(outage_seeds 200)
if(TORC_SANITIZE)
  set(shard_seeds 12)
  set(short_seeds 3)
  set(outage_seeds 10)
endif()
add_test(NAME sim/real_repeats COMMAND sim_real --seeds ${short_seeds} --from ${first_seed} --twice)
set_tests_properties(sim/real_repeats PROPERTIES LABELS gate)
add_test(NAME sim/real_scripted COMMAND sim_real --scripted --seeds 1 --from ${first_seed})
add_test(NAME sim/real_cold_surge COMMAND sim_real --flash-all --script surge-and-half-close --seeds 4 --from ${first_seed})
math(EXPR from "${first_seed} + 1")
add_test(NAME sim/real_scripted_0 COMMAND sim_real --scripted --seeds 1 --from ${from})
math(EXPR from "${first_seed} + ${short_seeds}")
add_test(NAME sim/real_outages COMMAND sim_real --script outages --seeds ${outage_seeds} --from ${from})
if(NOT TORC_SANITIZE)
  # So many seeds in a row have every order of stops, with each node lost in turn.
  add_test(NAME sim/real_stops_3 COMMAND sim_real --script stop-orders-of-three --seeds 18 --from ${first_seed})
  add_test(NAME sim/real_stops_4 COMMAND sim_real --script stop-orders-of-four --seeds 96 --from ${first_seed})
  add_test(NAME sim/real_stops_5 COMMAND sim_real --script stop-orders-of-five --seeds 600 --from ${first_seed})
  # So many seeds in a row have each row of trials.c, with three nodes and with five.
  add_test(NAME sim/real_bad_nodes COMMAND sim_real --script bad-nodes --seeds 92 --from ${first_seed})
  add_test(NAME sim/real_slow_nodes COMMAND sim_real --script bad-nodes --seeds 6 --from 5)
  add_test(NAME sim/real_no_loss_beside_slow COMMAND sim_real --script bad-nodes --seeds 12 --from 31)
  set_tests_properties(sim/real_no_loss_beside_slow PROPERTIES LABELS gate)
  # So many seeds in a row have each row of rebuilds.c.
  add_test(NAME sim/real_rebuilds COMMAND sim_real --script rebuilds --seeds 20 --from ${first_seed})
  add_test(NAME sim/real_rebuild_fills COMMAND sim_real --script rebuild-at-any-fill --seeds 60 --from ${first_seed})
  set_tests_properties(sim/real_rebuilds PROPERTIES LABELS gate)
  # The first seeds have each event of slow_disks.c with three nodes, and the others have the other clusters.
  add_test(NAME sim/real_slow_disks COMMAND sim_real --script slow-disks --seeds 24)
  add_test(NAME sim/real_slow_disks_varied COMMAND sim_real --script slow-disks --seeds 168 --from 25)
  set_tests_properties(sim/real_slow_disks PROPERTIES LABELS gate)
  # So many seeds in a row have each fault of diagnoses.c.
  add_test(NAME sim/real_diagnoses COMMAND sim_real --script diagnosis-of-a-fault --seeds 14 --from ${first_seed})
  add_test(NAME sim/real_lost_zones COMMAND sim_real --script diagnosis-of-a-lost-zone --seeds 20 --from ${first_seed})
  set_tests_properties(sim/real_stops_3 sim/real_slow_nodes sim/real_diagnoses sim/real_lost_zones
                       PROPERTIES LABELS gate)
  add_test(NAME sim/real_named_scripts COMMAND sim_real --script named-scripts --seeds 20 --from ${first_seed})
  add_test(NAME sim/real_named_scripts_planted COMMAND sim_real --planted --script named-scripts --seeds 20)
  set_tests_properties(sim/real_named_scripts sim/real_named_scripts_planted PROPERTIES LABELS gate)
  foreach(shard RANGE 1 19) # a minute each, so that all cores help, and none meets the time limit
    math(EXPR from "${first_seed} + 2 * ${shard}")
    add_test(NAME sim/real_scripted_${shard} COMMAND sim_real --scripted --seeds 2 --from ${from})
  endforeach()
  add_test(NAME sim/real_returns COMMAND sim_real --script return-beside-changes --seeds 100 --from ${first_seed})
  add_test(NAME sim/real_narrow_disks COMMAND sim_real --script refill-to-a-narrow-disk --seeds 6 --from ${first_seed})
  add_test(NAME sim/real_hopeless_disks COMMAND sim_real --script refill-to-a-hopeless-disk --seeds 3 --from ${first_seed})
  add_test(NAME sim/real_fetches COMMAND sim_real --script fetch-after-a-power-cut --seeds 24 --from ${first_seed})
  add_test(NAME sim/real_thinned_fetches COMMAND sim_real --script fetch-of-a-thinned-slot --seeds 12 --from ${first_seed})
  add_test(NAME sim/real_mixed_cache COMMAND sim_real --script mixed-cache --seeds 60 --from ${first_seed})
  add_test(NAME sim/real_lost_sources COMMAND sim_real --script source-lost-in-a-refill --seeds 100 --from ${first_seed})
  add_test(NAME sim/real_hand_overs COMMAND sim_real --script overlapping-hand-overs --seeds 150 --from ${first_seed})
  add_test(NAME sim/real_pins COMMAND sim_real --script pins-under-faults --seeds 100 --from ${first_seed})
  add_test(NAME sim/real_pins_outages COMMAND sim_real --script outages-with-pins --seeds 200 --from ${first_seed})
  add_test(NAME sim/real_older_files COMMAND sim_real --script outages-with-older-files --seeds 200 --from ${first_seed})
  add_test(NAME sim/real_power_cuts COMMAND sim_real --script power-cut-beside-a-large-slot --seeds 60 --from ${first_seed})
  add_test(NAME sim/real_older_copies COMMAND sim_real --script late-node-and-an-older-copy --seeds 40 --from ${first_seed})
  add_test(NAME sim/real_older_copies_zones COMMAND sim_real --script late-zone-and-an-older-copy --seeds 20 --from ${first_seed})
  add_test(NAME sim/real_wait_counts COMMAND sim_real --script wait-with-acks-primary --seeds 100 --from ${first_seed})
  add_test(NAME sim/real_planted COMMAND sim_real --planted --seeds 1000)
endif()
foreach(shard 0 1 2 3 4)
  math(EXPR from "${first_seed} + ${short_seeds} + ${shard} * ${shard_seeds}")
  add_test(NAME sim/real_${shard} COMMAND sim_real --seeds ${shard_seeds} --from ${from})
endforeach()
set_tests_properties(sim/real_scripted sim/real_outages sim/real_0 PROPERTIES LABELS gate)

# Simulations: whole clusters in one thread and virtual time, from a seed. Each test_*.c is a Check
# program; a failing seed is repeated with TORC_SIM_SEED. `./dev sim --seeds 1000` runs many of them.
# Tests with the label `quick` are in the quick tier: a few seconds each. All others are in the slow one,
# and continuous integration runs those of them with the label `gate`.
add_library(torc_sim_gossip STATIC gossip_network.c gossip_network_check.c)
target_link_libraries(torc_sim_gossip PUBLIC torc_ring torc_base)

file(GLOB sources CONFIGURE_DEPENDS test_gossip_*.c)
foreach(source ${sources})
  get_filename_component(name ${source} NAME_WE)
  add_executable(sim_${name} ${source} gossip_suite.c)
  target_link_libraries(sim_${name} PRIVATE torc_sim_gossip PkgConfig::CHECK m)
  add_test(NAME sim/${name} COMMAND sim_${name})
endforeach()
if(NOT TORC_SANITIZE)
  add_test(NAME sim/gossip_join_seeds COMMAND sim_test_gossip_join --seeds 20 --from ${first_seed})
  math(EXPR from "${first_seed} + 31")
  add_test(NAME sim/gossip_faults_seeds COMMAND sim_test_gossip_faults --seeds 5 --from ${from})
endif()

# Prints figures for docs/internals/measurements.md: ninja gossip_table && ./tests/sim/gossip_table
add_executable(gossip_table EXCLUDE_FROM_ALL gossip_table.c)
target_link_libraries(gossip_table PRIVATE torc_sim_gossip)

# Eviction on traces of requests; the figures of docs/benchmarks.md.
add_executable(store_trace store_trace.c)
target_link_libraries(store_trace PRIVATE torc_store torc_bench_core)
add_test(NAME sim/store_trace
         COMMAND store_trace ${PROJECT_SOURCE_DIR}/bench/traces/web12.keys.xz --check)

# Fragmentation after churn; the figures of docs/internals/measurements.md.
add_executable(store_churn EXCLUDE_FROM_ALL store_churn.c)
target_link_libraries(store_churn PRIVATE torc_store m)
find_library(JEMALLOC_LIBRARY jemalloc)
if(JEMALLOC_LIBRARY AND NOT TORC_SANITIZE)
  target_link_libraries(store_churn PRIVATE ${JEMALLOC_LIBRARY})
endif()

# Whole clusters. The pure folders are built a second time, with 32 slots in place of 16384, so that
# a view costs little and a run is a fraction of a second.
file(GLOB_RECURSE core_sources CONFIGURE_DEPENDS ${PROJECT_SOURCE_DIR}/ring/*.c
     ${PROJECT_SOURCE_DIR}/replication/*.c ${PROJECT_SOURCE_DIR}/node/store/*.c)
add_library(torc_sim_core STATIC ${core_sources})
target_compile_definitions(torc_sim_core PUBLIC SLOT_BITS=5 PLACEMENT_TOKENS_PER_UNIT=32
                           COPY_TOLD_SIZE_MIN=64 BACKLOG_BLOCK_BYTES=300 STREAM_BLOCK_SIZE=64u)
set_source_files_properties(${PROJECT_SOURCE_DIR}/replication/effect_history.c PROPERTIES
                            COMPILE_DEFINITIONS HISTORY_BLOCK_BYTES=300)
if(NOT TORC_SANITIZE)
  target_compile_options(torc_sim_core PRIVATE -O1 -g1) # the gate spends more time on compiling it than on running it
endif()
set_target_properties(torc_sim_core PROPERTIES EXPORT_COMPILE_COMMANDS OFF) # or lint reads it twice
target_link_libraries(torc_sim_core PUBLIC torc_base PRIVATE torc_rdb torc_resp PkgConfig::ZSTD PkgConfig::PCRE2
                      PkgConfig::XXHASH m)

file(GLOB cluster_sources CONFIGURE_DEPENDS cluster*.c check_*.c)
add_library(torc_sim_cluster STATIC ${cluster_sources})
target_link_libraries(torc_sim_cluster PUBLIC torc_sim_core PRIVATE PkgConfig::XXHASH)
add_executable(sim_cluster sim_cluster.c)
target_link_libraries(sim_cluster PRIVATE torc_sim_cluster m)

# Two shards, so that two cores are busy. Under sanitizers a seed costs ten times as much.
set(cluster_seeds 450)
set(compare_seeds 40)
set(settings_seeds 150)
if(TORC_SANITIZE)
  set(cluster_seeds 30)
  set(compare_seeds 4)
  set(settings_seeds 12)
endif()
foreach(shard 0 1)
  math(EXPR from "${first_seed} + ${shard} * ${cluster_seeds}")
  add_test(NAME sim/cluster_${shard}
           COMMAND sim_cluster --seeds ${cluster_seeds} --from ${from})
endforeach()
# The quick tier. Deliberate mistakes show that its seeds reach takeovers, refills and repeated writes.
set(quick_seeds --seeds 6 --from 1001)
add_test(NAME sim/cluster_quick COMMAND sim_cluster ${quick_seeds})
set_tests_properties(sim/cluster_quick PROPERTIES LABELS quick)
if(NOT TORC_SANITIZE)
  foreach(variant ask-nobody attach-early made-again)
    add_test(NAME sim/cluster_quick_${variant} COMMAND sim_cluster --variant ${variant} ${quick_seeds})
    set_tests_properties(sim/cluster_quick_${variant} PROPERTIES LABELS quick PASS_REGULAR_EXPRESSION "FAILS: ")
  endforeach()
endif()
# Copies that are compared all the time never differ, whatever fails.
add_test(NAME sim/cluster_compare COMMAND sim_cluster --compare --seeds ${compare_seeds} --from ${first_seed})
# A node without memory for a refill gives up only copies that nothing relies on.
add_test(NAME sim/cluster_refusals COMMAND sim_cluster --refusals --seeds ${compare_seeds} --from ${first_seed})
# A copy that catches up becomes equal to its primary.
add_test(NAME sim/cluster_histories COMMAND sim_cluster --histories --seeds ${settings_seeds} --from ${first_seed})
add_test(NAME sim/cluster_histories_compared
         COMMAND sim_cluster --histories --compare --refusals --seeds ${compare_seeds}
                 --from ${first_seed})
# All holds too if the voters hear of a crash at once.
add_test(NAME sim/cluster_watchers COMMAND sim_cluster --watchers --seeds ${settings_seeds} --from ${first_seed})
# And if each ring change names two nodes.
add_test(NAME sim/cluster_pairs COMMAND sim_cluster --pairs --seeds ${settings_seeds} --from ${first_seed})
# And with pins among the ring changes. So many seeds meet each fate of a pinned node.
add_test(NAME sim/cluster_pins COMMAND sim_cluster --pins --seeds ${compare_seeds} --from ${first_seed})
add_test(NAME sim/cluster_pins_more COMMAND sim_cluster --pins --seeds ${cluster_seeds} --from ${from})
# With large kept slots among them, every change ends, or is held back with a cure that works.
add_test(NAME sim/cluster_large_slots COMMAND sim_cluster --large-slots --seeds ${settings_seeds} --from ${first_seed})
# And if the old voters hear late that they were replaced.
foreach(voters 3 5)
  add_test(NAME sim/cluster_voters_${voters}
           COMMAND sim_cluster --voters ${voters} --seeds ${compare_seeds} --from ${first_seed})
endforeach()
# What was answered about the cluster-wide settings holds everywhere, whatever fails.
add_test(NAME sim/cluster_settings COMMAND sim_cluster --settings --seeds ${settings_seeds} --from ${first_seed})
if(NOT TORC_SANITIZE)
  # Every deliberate mistake is seen by some checker within the seeds above. variants.txt remembers
  # where; after a change of what is drawn make it anew:
  #   sim_cluster --table 1500 | awk '/caught/ { print $1, $NF }' > tests/sim/variants.txt
  add_test(NAME sim/cluster_variants
           COMMAND sim_cluster --table 1500 ${CMAKE_CURRENT_SOURCE_DIR}/variants.txt)
  # The mistakes with votes and leases are seen with three voters, and with five.
  foreach(variant vote-early ballot-reused renew-for-old-voters)
    foreach(voters 3 5)
      set(name sim/cluster_${variant}_${voters})
      add_test(NAME ${name} COMMAND sim_cluster --variant ${variant} --voters ${voters} --seeds 8 --all)
      set_tests_properties(${name} PROPERTIES LABELS gate PASS_REGULAR_EXPRESSION "FAILS: .*: with ${voters} voters")
    endforeach()
  endforeach()
  set_tests_properties(sim/cluster_variants sim/cluster_compare sim/cluster_histories_compared sim/cluster_pins
                       PROPERTIES LABELS gate)
endif()

add_subdirectory(real)

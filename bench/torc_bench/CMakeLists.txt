# torc-bench. What needs no socket, loop or thread is a library of its own, so that it is tested.
find_library(LIBEV_LIBRARY ev REQUIRED)

add_library(torc_bench_core STATIC address.c chart.c comparison.c costs.c dataset.c history.c ledger.c
            mix.c options.c options_help.c page.c printable.c reply.c report.c report_html.c
            report_json.c request.c schedule.c series.c sizes.c slot_map.c stats.c template.c
            timeline.c trace.c trace_csv.c trace_monitor.c values.c zipf.c)
target_link_libraries(torc_bench_core PUBLIC torc_client_secure torc_expander torc_resp PkgConfig::HIREDIS
                      PkgConfig::JANSSON PkgConfig::XXHASH m)
add_library(torc_bench ALIAS torc_bench_core)

add_executable(torc-bench answer.c check.c compare.c connection.c contact.c issue.c last_reads.c
               late_replies.c main.c output.c patience.c reads.c retries.c routing.c run.c same_keys.c
               sentinels.c survey.c topology.c unsent.c warnings.c worker.c workload.c)
target_compile_definitions(torc-bench PRIVATE TORC_VERSION="${PROJECT_VERSION}")
target_link_libraries(torc-bench PRIVATE torc_bench_core torc_ring PkgConfig::XXHASH
                      ${LIBEV_LIBRARY} Threads::Threads)

install(TARGETS torc-bench RUNTIME DESTINATION ${CMAKE_INSTALL_BINDIR})
install(FILES ${PROJECT_SOURCE_DIR}/docs/man/torc-bench.1 DESTINATION ${CMAKE_INSTALL_MANDIR}/man1)

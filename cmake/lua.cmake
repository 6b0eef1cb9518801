# The target Lua: the static library of Lua 5.1.5, with some functions exchanged. See node/scripts/lua_layout.h.
# The linker cannot exchange them inside a shared library. So where a system has only that, Lua is built from source.
set(TORC_LUA_SOURCE "" CACHE PATH "The sources of Lua 5.1.5, for a system without its static library")

if(TORC_LUA_SOURCE)
  set(folder ${TORC_LUA_SOURCE}/src)
  if(EXISTS ${folder}/lua.h)
    file(STRINGS ${folder}/lua.h lua_release REGEX "LUA_RELEASE.*\"Lua 5\\.1\\.5\"")
  endif()
  if(NOT lua_release)
    message(FATAL_ERROR "TORC_LUA_SOURCE: ${folder}/lua.h is missing, or is not of Lua 5.1.5")
  endif()
  file(GLOB lua_sources ${folder}/l*.c)
  list(FILTER lua_sources EXCLUDE REGEX "/luac?\\.c$") # the programs
  add_library(Lua STATIC ${lua_sources})
  target_include_directories(Lua SYSTEM PUBLIC ${folder})
  target_compile_definitions(Lua PRIVATE LUA_USE_POSIX)
  target_compile_options(Lua PRIVATE -w)
  set_target_properties(Lua PROPERTIES INTERPROCEDURAL_OPTIMIZATION OFF) # LTO would bypass the exchange
else()
  pkg_search_module(LUA lua5.1=5.1.5 lua51=5.1.5 lua-5.1=5.1.5)
  if(LUA_FOUND)
    list(GET LUA_LIBRARIES 0 lua_name)
    find_library(LUA_ARCHIVE lib${lua_name}.a HINTS ${LUA_LIBRARY_DIRS})
  endif()
  if(NOT LUA_FOUND OR NOT LUA_ARCHIVE)
    message(FATAL_ERROR "Found no static library of Lua 5.1.5. Debian has it in liblua5.1-0-dev. Elsewhere, "
                        "unpack the sources of that version, and add -DTORC_LUA_SOURCE=FOLDER")
  endif()
  add_library(Lua STATIC IMPORTED GLOBAL)
  set_target_properties(Lua PROPERTIES IMPORTED_LOCATION ${LUA_ARCHIVE}
                        INTERFACE_INCLUDE_DIRECTORIES "${LUA_INCLUDE_DIRS}")
endif()

set(lua_wraps luaS_newlstr luaH_set luaH_setnum luaH_setstr luaH_resizearray luaH_next luaT_gettm
              luaO_str2d luaV_tostring lua_lessthan)
list(TRANSFORM lua_wraps PREPEND LINKER:--wrap=)
target_link_options(Lua INTERFACE ${lua_wraps})
target_link_libraries(Lua INTERFACE m)

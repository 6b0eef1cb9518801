# cmake -DFOLDER=... -DOUTPUT=... -P embed_page.cmake: writes the files of FOLDER as the C table
# dashboard_files of node/admin/dashboard.h.
file(GLOB names RELATIVE ${FOLDER} ${FOLDER}/*.html ${FOLDER}/*.css ${FOLDER}/*.js ${FOLDER}/*.svg)
set(text "#include \"node/admin/dashboard.h\"\n\nconst struct dashboard_file dashboard_files[] = {\n")
foreach(name ${names})
  file(READ ${FOLDER}/${name} hex HEX)
  file(SIZE ${FOLDER}/${name} size)
  string(REGEX REPLACE "(..)" "\\\\x\\1" escaped "${hex}")
  string(APPEND text "    {\"${name}\", {\"${escaped}\", ${size}}},\n")
endforeach()
file(WRITE ${OUTPUT} "${text}    {0},\n};\n")

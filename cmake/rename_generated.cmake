# cmake -DDIR=FOLDER -DNAME=proto/log/v1/log -P rename_generated.cmake
#
# Changes C++ names in the two files that protoc has generated for NAME.proto. Names on the wire and in the
# descriptors stay as they are.
string(MAKE_C_IDENTIFIER ${NAME} suffix)
foreach(file ${DIR}/${NAME}.pb.h ${DIR}/${NAME}.pb.cc)
  file(READ ${file} text)
  # The package log.v1 of proglog's clients would conflict with the function ::log of <math.h>.
  string(REPLACE "namespace log {" "namespace proglog {" text "${text}")
  string(REPLACE "::log::" "::proglog::" text "${text}")
  # Every file defines these two arrays, so no two files could share a unit.
  foreach(array schemas file_default_instances)
    string(REPLACE " ${array}[]" " ${array}_${suffix}[]" text "${text}")
    string(REPLACE " ${array}, " " ${array}_${suffix}, " text "${text}")
  endforeach()
  file(WRITE ${file} "${text}")
endforeach()

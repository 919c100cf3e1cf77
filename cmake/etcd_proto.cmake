# Generates the C++ client of etcd's v3 API from the .proto files of Debian's golang-etcd-server-dev. The generated code
# is a separate library that is compiled without warnings. Include it as <etcd_proto/rpc.grpc.pb.h>.

# The libraries are named here because pkg-config takes more than a minute to walk the dependencies of gRPC.
set(grpc_libraries "")
foreach(name grpc++ grpc gpr protobuf absl_synchronization absl_status absl_cord)
  find_library(HANSA_LIBRARY_${name} ${name} REQUIRED)
  list(APPEND grpc_libraries ${HANSA_LIBRARY_${name}})
endforeach()
find_program(PROTOC protoc REQUIRED)
find_program(GRPC_CPP_PLUGIN grpc_cpp_plugin REQUIRED)
find_package(Python3 3.15 REQUIRED COMPONENTS Interpreter)

set(etcd_out ${CMAKE_BINARY_DIR}/generated)
set(etcd_protos "")
set(etcd_sources "")
foreach(name kv auth rpc)
  list(APPEND etcd_protos ${etcd_out}/etcd_proto/${name}.proto)
  list(APPEND etcd_sources ${etcd_out}/etcd_proto/${name}.pb.cc)
endforeach()
list(APPEND etcd_sources ${etcd_out}/etcd_proto/rpc.grpc.pb.cc)
add_custom_command(
  OUTPUT ${etcd_sources}
  COMMAND ${Python3_EXECUTABLE} ${CMAKE_SOURCE_DIR}/tools/strip_protos.py ${etcd_out}/etcd_proto
          /usr/share/gocode/src/go.etcd.io/etcd
  COMMAND ${PROTOC} -I ${etcd_out} --cpp_out=${etcd_out} --grpc_out=${etcd_out}
          --plugin=protoc-gen-grpc=${GRPC_CPP_PLUGIN} ${etcd_protos}
  DEPENDS ${CMAKE_SOURCE_DIR}/tools/strip_protos.py
  COMMENT "Generating the etcd client" VERBATIM)
add_custom_target(hansa_etcd_headers DEPENDS ${etcd_sources})  # For the checks, which compile nothing.
add_library(hansa_etcd_proto STATIC ${etcd_sources})
target_include_directories(hansa_etcd_proto SYSTEM PUBLIC ${etcd_out})
target_compile_options(hansa_etcd_proto PRIVATE -w ${HANSA_OPTIMISE_warm})
# The service stubs only forward to the gRPC library, and most of them are never called.
set_source_files_properties(${etcd_out}/etcd_proto/rpc.grpc.pb.cc PROPERTIES COMPILE_OPTIONS -O0)
target_link_libraries(hansa_etcd_proto PUBLIC ${grpc_libraries} PkgConfig::ABSL)
set(HANSA_THIRD_etcd_proto hansa_etcd_proto)
set(HANSA_THIRD_grpcpp hansa_etcd_proto)
set(HANSA_THIRD_absl ${HANSA_LIBRARY_absl_synchronization})

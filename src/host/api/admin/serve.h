// Makes the route of an operation (host/api/admin/operation.h) from a short handler. host/api/admin/route.h says what
// happens before the handler runs.
//
//   api::Reply<answers::Thing> rename(Things& things, api::AdminCall& call, const requests::Rename& request) {
//     co_return co_await things.rename(request.thing, request.name);
//   }
//   routes.push_back(api::serve(operations::rename_thing, std::bind_front(rename, std::ref(things))));
//
// A handler omits the request if that is api::Nothing. It returns
//  * Reply<Answer>;
//  * Reply<http::Response>, to choose the status, the headers and the body; or
//  * Result<LongWork<R>> if the answer is a Stream<R>. Its error is an ordinary error response. The work starts later,
//    so it must refer neither to the call nor to the request.
#pragma once

#include <functional>
#include <utility>

#include "host/api/admin/route.h"
#include "host/api/admin/stream.h"

namespace hansa::api {

template <class Answer>
using Reply = io::Task<Result<Answer>>;

// Like LongOperation, with the struct of its result.
template <class ResultStruct>
using LongWork = std::function<Reply<ResultStruct>(Progress& progress)>;

namespace serve_detail {

template <class ResultStruct>
Reply<Json> run_long_work(const LongWork<ResultStruct>& work, Progress& progress) {
  HANSA_CO_TRY(const ResultStruct result, co_await work(progress));
  co_return json_of(result);
}

template <class Request>
auto call_handler(const auto& handler, AdminCall& call, Request& request) {
  if constexpr (std::same_as<Request, Nothing>) {
    return handler(call);
  } else {
    return handler(call, std::move(request));
  }
}

template <class Request, class Answer, class Handler>
Reply<http::Response> respond(const Handler& handler, AdminCall& call) {
  Request request;
  HANSA_CO_RETURN_IF_ERROR(decode_request(call.fields, request, call.decoding));
  if constexpr (requires { typename Answer::Item; }) {
    using ResultStruct = Answer::Result;
    HANSA_CO_TRY(LongWork<ResultStruct> work, call_handler(handler, call, request));
    co_return stream_response(call, std::bind_front(run_long_work<ResultStruct>, std::move(work)));
  } else if constexpr (std::same_as<decltype(call_handler(handler, call, request)), Reply<http::Response>>) {
    co_return co_await call_handler(handler, call, request);
  } else {
    HANSA_CO_TRY(const Answer answer, co_await call_handler(handler, call, request));
    co_return call.response_with(json_of(answer));
  }
}

}  // namespace serve_detail

template <class Request, class Answer, class Handler>
Route serve(const Operation<Request, Answer>& operation, Handler handler, Guard guard = nullptr) {
  return admin_route(operation, std::move(guard), [handler = std::move(handler)](AdminCall& call) {
    return serve_detail::respond<Request, Answer>(handler, call);
  });
}

}  // namespace hansa::api

"""The server of docs/guides/grpc.md, without generated code: it returns the message that it gets.

python -m tests.documents.grpc_server 50051
"""

import sys
from concurrent.futures import ThreadPoolExecutor

import grpc


def hello(text: bytes, _: grpc.ServicerContext) -> bytes:
    return text


if __name__ == "__main__":
    server = grpc.server(ThreadPoolExecutor(4))
    handlers = {"Hello": grpc.unary_unary_rpc_method_handler(hello)}
    server.add_generic_rpc_handlers((grpc.method_handlers_generic_handler("Greeter", handlers),))
    server.add_insecure_port(f"127.0.0.1:{sys.argv[1]}")
    server.start()
    print("greeter listening", flush=True)
    server.wait_for_termination()

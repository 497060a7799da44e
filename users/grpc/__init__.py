"""`GrpcUser` and its channel. The underscore keeps this folder from ever being imported in place of grpcio's `grpc`."""

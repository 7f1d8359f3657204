// The script "build" supplies the dependencies.
module example/orders

go 1.27.0

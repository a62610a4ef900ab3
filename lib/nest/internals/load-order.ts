// Nest 11 has an import cycle that turns WebSocket gateways off if @nestjs/microservices is loaded first.
import '@nestjs/core';
